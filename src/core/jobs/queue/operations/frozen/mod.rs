//! The life cycle of release 0.6.0. Its logs replay under these rules, which also hold until an upgrade has finished.
//!
//! **Never change what this folder does.** A test replays the logs in `tests/released/logs`. Today's code compares no
//! levels. It enters by functions whose names end in `frozen`, and asks about the waits that have outlasted the upgrade.
//!
//! ```text
//! calls            the calls that had other effects as a whole
//! attempts         releases, waits, and what time ends
//! moves            a move, and the letters that today's rules would not have made
//! sends, versions  what a key skips, and what `replace` removes
//! firings          the same for a schedule
//! signals          which job gets one
//! handlers         a death gets its handler at once
//! changes          a retry, a cancel or a removal of single jobs
//! retries          a retried job waits for handlers
//! duplicates       which dead jobs stay, because their keys were used since
//! superseded       which dead jobs no longer answer for their keys
//! upgrade          today's life cycle takes over
//! ```

mod attempts;
mod calls;
mod changes;
mod duplicates;
mod firings;
mod handlers;
mod moves;
mod retries;
mod sends;
mod signals;
mod superseded;
mod upgrade;
mod versions;
