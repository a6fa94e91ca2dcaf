//! The invariants, checked from outside the replicas after every step and at the end.

mod answers;
mod bodies;
mod flows;
pub(crate) mod history;
mod judge;
mod ledger;
mod log;
mod model;
mod promises;
mod requests;
mod said;
mod spy;
mod times;
mod voters;

pub(crate) use answers::check_answers;
pub(crate) use bodies::{Bodies, harmed_between, on_no_disk};
pub(crate) use ledger::Ledger;
pub(crate) use log::DiskLog;
pub(crate) use model::Model;
pub(crate) use said::Said;
pub(crate) use spy::{Bounds, Sender, Spy};
pub(crate) use voters::{Holder, holders_of, meets, quorum_of};
