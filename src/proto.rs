//! The code that `build.rs` generates from `proto/`: messages, the clients and the server traits.

#![allow(missing_docs, unreachable_pub, clippy::all, unused_qualifications)]

tonic::include_proto!("ftqueue.v1");

/// The encoded `FileDescriptorSet` of `proto/`, for gRPC reflection.
pub const DESCRIPTORS: &[u8] = tonic::include_file_descriptor_set!("descriptors");
