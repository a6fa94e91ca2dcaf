//! The code that `build.rs` generates from `proto/`: messages, the clients and the server traits.

#![allow(missing_docs, unreachable_pub, clippy::all, unused_qualifications)]

tonic::include_proto!("ftqueue.v1");

/// The encoded `FileDescriptorSet` of `proto/`, for gRPC reflection.
pub const DESCRIPTORS: &[u8] = tonic::include_file_descriptor_set!("descriptors");
/// The same for `testing.proto`, which only the test server has.
pub(crate) const TEST_DESCRIPTORS: &[u8] = tonic::include_file_descriptor_set!("testing");

/// None if it is negative. prost's own conversion overflows when it negates the lowest values for its error.
pub(crate) fn length(duration: prost_types::Duration) -> Option<std::time::Duration> {
    let prost_types::Duration { seconds, nanos } = duration.normalized();
    Some(std::time::Duration::new(seconds.try_into().ok()?, nanos.try_into().ok()?))
}
