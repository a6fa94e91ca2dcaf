//! Which settings of a queue some app declares. They are words in an annotation, so they go with the queue.

use std::collections::BTreeSet;
use std::time::Instant;

use tonic::{Code, Status};

use super::cluster::refusal;
use super::values::{self, DEAD_QUEUE, Values};
use crate::core::jobs::queue::{Configured, Queues};
use crate::model::operation::work::limits::DECLARED_SETTINGS;
use crate::model::operation::work::{JobOp, SettingSet, TextChanges};
use crate::server::api::errors::Failure;
use crate::server::api::executor::Call;
use crate::server::api::queues::QueuesService;
use crate::server::api::queues::request::Check;

/// Their names in the API.
pub(super) fn of(queue: Option<&Configured>) -> BTreeSet<&'static str> {
    let text = queue.and_then(|it| it.summary.texts.as_ref()?.annotations.get(DECLARED_SETTINGS));
    let words = text.into_iter().flat_map(|it| it.split(' '));
    words.filter_map(SettingSet::named).flat_map(SettingSet::names).collect()
}

/// The operation that stores them.
pub(super) fn set(queue: &str, names: &BTreeSet<&str>) -> JobOp {
    let text = Vec::from_iter(names.iter().copied()).join(" ");
    let annotations = [(DECLARED_SETTINGS.into(), (!text.is_empty()).then(|| text.into()))].into();
    let texts = TextChanges { annotations, ..TextChanges::default() };
    JobOp::Set { queue: queue.into(), changes: <_>::default(), texts }
}

impl QueuesService {
    /// Makes overrides of the declared settings in a valid `SetQueue`. Gives the rest of it.
    pub(in crate::server::api::queues) async fn override_declared(
        &self,
        call: &mut Call,
        work: JobOp,
    ) -> Result<JobOp, Status> {
        let begun = Instant::now();
        let JobOp::Set { queue, changes, texts: TextChanges { as_override: false, .. } } = &work
        else {
            return Ok(work);
        };
        let (name, changed) = (queue.clone(), values::names(changes));
        if changed.is_empty() {
            return Ok(work);
        }
        // Neither part may be executed unless both are allowed.
        self.executor.require(call, work.clone().into())?;
        self.executor.catch_up(call.timeout).await?;
        let read = move |queues: &Queues| queues.configured(&name, false);
        let found = self.executor.replica().read(read).await.map_err(Failure::Refused)?;
        let declared = &of(found.as_ref()) & &changed;
        let [overrides, rest] = split(work.clone(), &declared, &Values::beneath(found.as_ref()));
        let mut has_room = true;
        if matches!(&overrides, JobOp::Set { changes, .. } if !values::names(changes).is_empty()) {
            let stored = self.execute(call.clone(), Check::default(), overrides).await;
            // A limit can be the cure for a full memory.
            has_room = refusal(stored, &[Code::ResourceExhausted])?.is_none();
        }
        call.timeout = call.timeout.saturating_sub(begun.elapsed());
        Ok(if has_room { rest } else { work })
    }
}

/// The overrides in a `SetQueue`, and its rest. A declared setting that returns to the value `beneath` loses its override.
fn split(work: JobOp, declared: &BTreeSet<&str>, beneath: &Values) -> [JobOp; 2] {
    let JobOp::Set { queue, changes, mut texts } = work else { unreachable!("it is a SetQueue") };
    let after = beneath.with(&changes, &texts);
    let (mut above, mut plain) = (SettingSet::default(), SettingSet::default());
    let mut of_overrides = TextChanges { as_override: true, ..TextChanges::default() };
    // Overrides end before anything else, so the new ones must not be cleared afterwards.
    let (cleared, mut returned) = (texts.clear, SettingSet::default());
    for name in values::names(&changes) {
        let one = SettingSet::named(name).unwrap_or_default();
        if !declared.contains(name) {
            plain = plain.and(one);
        } else if after.get(name) == beneath.get(name) {
            (plain, returned) = (plain.and(one), returned.and(one));
        } else {
            above = above.and(one);
            if name == DEAD_QUEUE {
                of_overrides.dead_queue = texts.dead_queue.take();
            }
        }
    }
    (of_overrides.clear, texts.clear) = match above.is_empty() {
        true => (SettingSet::default(), cleared.and(returned)),
        false => (cleared, returned),
    };
    [
        JobOp::Set { queue: queue.clone(), changes: above.part_of(&changes), texts: of_overrides },
        JobOp::Set { queue, changes: plain.part_of(&changes), texts },
    ]
}
