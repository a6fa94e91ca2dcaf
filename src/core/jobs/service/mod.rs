//! The service: all code that knows about jobs. It turns calls into messages, and delivered messages into answers. The
//! protocol in `replica` orders those messages. Of their operations, it executes only those that change the list of replicas.
//!
//! It is as pure as the protocol: no I/O, clock or randomness. Three short files say how the two meet:
//!
//! ```text
//! interface  what the protocol asks of the service
//! state      what it can do with a replicated state, in a running replica or in a snapshot
//! cluster    what the service can read of the protocol
//! ```
//!
//! The rest is private to the service:
//!
//! ```text
//! calls     calls, from their arrival to their answer
//! execute   a delivered message, while it is executed
//! calendar  due times, expiries and schedules
//! space     memory and disk, before they run out
//! upgrade   the level of the state, and what calls wait for
//! compare   whether the replicas have the same state
//! freeing   the memory of deleted queues
//! key_window  for how long idempotency keys are remembered
//! report    what the runtime and people can ask
//! test_server  the clock that a test moves
//! bugs      planted bugs, for tests
//! ```

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod cluster;
mod interface;
mod state;

mod bugs;
mod calendar;
mod calls;
mod compare;
mod execute;
mod freeing;
mod key_window;
mod report;
mod space;
mod test_server;
mod upgrade;

pub(crate) use self::calls::admit::Call;
pub(crate) use self::cluster::Cluster;
pub use self::compare::report::ComparisonReport;
pub use self::compare::tally::Standing;
pub use self::compare::voter::Unhashed;
pub(crate) use self::execute::Message;
pub use self::report::ServiceReport;
pub use self::space::usage::Usage;
pub use self::state::ServiceState;
pub(crate) use crate::core::jobs::queue::{Limits, MAX_STATE_PART, Stored};
pub(crate) use crate::model::operation::work::limits::LATEST;

use self::calendar::Calendar;
use self::calls::open::Calls;
use self::calls::parked::Parked;
use self::calls::refills::Refills;
use self::calls::ticks::Ticks;
use self::compare::voter::Voter;
use self::freeing::Freeing;
use self::key_window::KeyWindow;
use self::space::SpaceUsage;
use self::test_server::TestClock;
use crate::core::config::Config;
use crate::core::jobs::queue::ItemEvents;
use crate::model::types::{Instant, Level, Member};

/// The queues of one replica, and the calls that wait there.
pub struct Service {
    config: Config,
    me: Member,
    state: ServiceState,

    calls: Calls,
    parked: Parked,
    /// Whether answers leave with stubs only.
    answers_wait: bool,

    ticks: Ticks,
    refills: Refills,
    calendar: Calendar,
    /// Only in a test server.
    test_clock: Option<TestClock>,
    space_usage: SpaceUsage,
    freeing: Freeing,
    voter: Voter,
    key_window: KeyWindow,
    /// The level to which this replica has asked to raise the state.
    asked_level: Level,
    /// The id that it offers the cluster, until it has done so.
    unsent_id: Option<u64>,
    /// Since when a majority could raise the state to a level that is served.
    unrisen_since: Option<Instant>,
    /// Whether it has sent a level and a limit ahead of its first calls.
    has_opened: bool,

    refused: Refused,
    /// What this replica's messages did to items.
    item_events: ItemEvents,
    /// Whether somebody takes their changes of settings and schedules.
    notes_changes: bool,
}

/// How many calls were refused since the start.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Refused {
    /// Because too many wait.
    pub(crate) overloaded: u64,
    /// Because their deadline came.
    pub(crate) overdue: u64,
}

impl Service {
    /// A service without queues or calls. `seed` is random, for the id of a cluster that has none.
    pub(crate) fn new(config: &Config, me: Member, seed: u64) -> Self {
        Self {
            config: config.clone(),
            me,
            state: ServiceState::new(config.limits, config.planted),
            calls: Calls::default(),
            parked: Parked::default(),
            answers_wait: false,
            ticks: Ticks::default(),
            refills: Refills::default(),
            calendar: Calendar::default(),
            test_clock: config.test_start.map(TestClock::at),
            space_usage: SpaceUsage::default(),
            freeing: Freeing::default(),
            voter: Voter::default(),
            key_window: KeyWindow::default(),
            asked_level: Level::default(),
            unsent_id: Some(seed | 1),
            unrisen_since: None,
            has_opened: false,
            refused: Refused::default(),
            item_events: ItemEvents::default(),
            notes_changes: false,
        }
    }
}
