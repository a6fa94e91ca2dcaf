//! FTQueue: a replicated queue service. Each layer imports only layers below it:
//!
//! ```text
//! cli             the commands
//! server  client  the running replica; the library that calls a cluster
//! core    net     protocol, jobs and storage; the generated API and TLS
//! model           operations, identifiers, and their bytes
//! ```
//!
//! Programs that use the service have [`Client`] and [`Worker`]; the rest is the service itself. With
//! `default-features = false`, which turns the feature `server` off, only the client is built.

// The client uses only a part of the modules that it shares with the server. The full build finds what nobody uses.
#![cfg_attr(not(feature = "server"), allow(dead_code, unused_imports, unreachable_pub))]

#[cfg(feature = "server")]
pub mod cli;
mod client;
#[cfg(feature = "server")]
mod core;
mod model;
mod net;
#[cfg(feature = "server")]
mod server;

#[cfg(test)]
mod test_tools;

pub use client::{
    Answered, Batch, CallError, Cause, Change, ChildResult, Children, Client, ClientOptions,
    Commit, Endpoint, Filter, Flow, FlowAction, FlowChange, HandlerState, InvalidBatch,
    InvalidEndpoint, ItemState, Job, JobFailure, JobId, JobSource, Joined, KeyInfo, Leases,
    LeftDead, LeftDeadReason, Moved, Named, NewJob, NewSchedule, NewSignal, NewSubscription,
    Outcome, Overrides, Page, Policy, Progress, Published, QueueInfo, QueueUpdate, Rate,
    ReceiveOptions, Received, Release, Results, ResultsOf, RetryMode, Save, Saved, Schedule,
    Selection, Sent, Signal, SignalValue, SignalWait, Signalled, Spawn, StepFailed, Subscription,
    Target, TestServer, TimedOut, Trouble, WaitState, Worker,
};
pub use model::operation::{QueueId, RequestName};

/// The Rust in docs/reference/clients.md compiles.
#[cfg(doctest)]
#[doc = include_str!("../docs/reference/clients.md")]
struct ClientsPage;

/// So does that in docs/reference/integers.md.
#[cfg(doctest)]
#[doc = include_str!("../docs/reference/integers.md")]
struct IntegersPage;

/// And that in docs/guide/flows-rust.md.
#[cfg(doctest)]
#[doc = include_str!("../docs/guide/flows-rust.md")]
struct FlowsPage;

/// And that in docs/guide/languages.md.
#[cfg(doctest)]
#[doc = include_str!("../docs/guide/languages.md")]
struct LanguagesPage;

/// What the simulator and the other tests of this package reach; not an interface for anybody else.
#[doc(hidden)]
#[cfg(feature = "server")]
pub mod testing {
    pub use crate::core::config::{ComparePace, Config};
    pub use crate::core::jobs::queue::*;
    pub use crate::core::jobs::service::{
        ComparisonReport, Service, ServiceReport, ServiceState, Standing, Unhashed, Usage,
    };
    pub use crate::core::messages::entry::{
        Body, Configuration, DiskState, Entry, Fold, LogMarks, LooseBodies, Parts, Record,
        Replacement, Replay, Salvage,
    };
    pub use crate::core::messages::wire::*;
    pub use crate::core::planted::PlantedBug;
    pub use crate::core::replica::*;
    pub use crate::core::storage::{
        Append, BodyFiles, Cut, DISTRUSTED, Disk, Error as StorageError, Folder, Found, Hold, Loss,
        Made, Piece, Recovered, SEGMENT_LENGTH, SpillLimits, Spilling, Storage, Tidying, find_loss,
        keep_piece, make_snapshot, read_copy, read_piece, remove_set_aside,
    };
    pub use crate::model::codec::Malformed;
    pub use crate::model::operation::*;
    pub use crate::model::types::*;

    /// The checks of histories.
    pub mod history {
        pub use crate::cli::history::*;
    }

    /// The generated messages and client.
    pub mod proto {
        pub use crate::net::proto::*;
    }
}
