//! The life cycle of a job (docs/reference/jobs.md). Start at `settling.rs`.
//!
//! A change of a record puts the jobs that it can concern on the agenda. `advance` then takes one job as far as its own record
//! and its neighbours allow. It can be called at any time, so no rule needs to know what has called it.
//!
//! ```text
//! agenda    how much of that each operation does
//! settling  the next step of one job
//! cascades  children follow their parent
//! handlers  a death gets its failure handler
//! turns     keys: outdated jobs, versions, and jobs that hold up others
//! stand_ins children whose keys are kept
//! endings   cancels and removals
//! verdicts  whether a dead job can return, and how
//! retries   it returns
//! calls     what operators ask for
//! ```

mod agenda;
mod calls;
mod cascades;
mod endings;
mod handlers;
mod retries;
mod settling;
mod stand_ins;
mod turns;
pub(in crate::core::jobs::queue) mod verdicts;
