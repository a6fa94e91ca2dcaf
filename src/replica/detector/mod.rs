//! Which replicas are there, and fit to be members. A wrong verdict costs time, never data.
//!
//! ```text
//! peers        what each replica last said, and who hears whom
//! pace         how often heartbeats leave
//! suspicion    why a member should be removed from the view
//! stutter      members that stand still again and again
//! withholding  replicas whose long datagrams get lost
//! readmission  when a replica can be added to the view
//! ```

pub(super) mod pace;
pub(super) mod peers;
pub(super) mod readmission;
pub(super) mod stutter;
pub(super) mod suspicion;
mod withholding;
