//! Checks answers against the order that the replicas agreed on. A judge replays the order, and every answer must match the
//! judge's at its sequence.

use std::collections::{BTreeMap, HashMap};

use ftqueue::testing::{
    Answer, Body, Command, Entry, Executed, IntegerOp, InternalOp, Level, Limits, Member,
    Operation, Rejection, Reply, RequestName, decode_operations,
};

use super::flows::check_flows;
use super::history;
use super::judge::Judge;
use super::ledger::Ledger;
use super::promises::Promises;
use super::requests::{Asked, Due, Table, is_refusal};
use super::times::{Receives, answer_due, check_expiries, check_times};
use crate::options::{Fault, Options};
use crate::workers::{WorkCall, check_leases};
use crate::workload::{Call, Outcome};
use ftqueue::testing::work::JobOp;

/// What one of the seven calls was answered.
pub(super) fn answer_of(executed: &Executed) -> Result<Answer, Rejection> {
    match &executed.result {
        Ok(Reply::Integer(answer)) => Ok(*answer),
        Ok(reply) => panic!("a call of FTQueue is answered {reply:?}"),
        Err(rejection) => Err(*rejection),
    }
}

/// One position in the order.
struct Place {
    asked: Command,
    name: Option<RequestName>,
    result: Result<Reply, Rejection>,
    /// For a duplicate: the sequence at which it was executed.
    repeats: Option<u64>,
}

/// The order, with longer operations put together. Each comes with its entry.
pub(super) fn operations(entries: &[Entry]) -> impl Iterator<Item = (&Entry, Operation)> {
    let mut uploads: HashMap<(Member, u64), Vec<u8>> = HashMap::new();
    let mut of_entry = move |entry: &Entry| {
        let (name, payload) = match &entry.body {
            Body::Message { name, payload } => (name, payload),
            Body::View(members, _) => {
                uploads.retain(|(origin, _), _| members.contains(origin));
                return Vec::new();
            }
        };
        let origin = Member { id: name.origin, incarnation: name.incarnation };
        let operations = decode_operations(payload).expect("replicas write what can be read");
        let whole = operations.into_iter().filter_map(|operation| {
            let Command::Internal(internal) = &operation.command else { return Some(operation) };
            match &**internal {
                InternalOp::Piece { upload, bytes } => {
                    uploads.entry((origin, *upload)).or_default().extend_from_slice(bytes);
                    None
                }
                InternalOp::Whole { upload, length, .. } => {
                    let bytes = uploads.remove(&(origin, *upload))?;
                    let is_whole = bytes.len() as u64 == *length;
                    is_whole
                        .then(|| decode_operations(&bytes).expect("it was sent whole").remove(0))
                }
                _ => Some(operation),
            }
        });
        whole.collect()
    };
    entries.iter().flat_map(move |entry| of_entry(entry).into_iter().map(move |it| (entry, it)))
}

/// Replays the order.
fn replay(entries: &[Entry], table: &mut Table, limits: Limits) -> Vec<Place> {
    let mut judge = Judge::new(limits);
    let mut places: Vec<Place> = Vec::new();
    let mut named: HashMap<RequestName, u64> = HashMap::new();
    for (_, operation) in operations(entries) {
        let sequence = places.len() as u64 + 1;
        let (asked, name) = (operation.command.clone(), operation.request.clone());
        judge.follow(&operation);
        let (result, repeats) = match &operation.command {
            Command::Internal(_) | Command::Configure(_) | Command::InForce(_) => continue,
            Command::Job(_) => match name.as_ref().and_then(|name| named.get(name)) {
                Some(first) => (places[*first as usize - 1].result.clone(), Some(*first)),
                None => {
                    named.extend(name.clone().map(|name| (name, sequence)));
                    judge.call(&operation, sequence)
                }
            },
            Command::Integer(action) => {
                let due = name.as_ref();
                let due = due.map_or(Due::Execute, |name| table.due(name, &operation, sequence));
                match due {
                    Due::Execute => {
                        if let Some(name) = &name {
                            table.executes(name, &operation, sequence);
                        }
                        (judge.act(*action), None)
                    }
                    Due::Repeat(first) => (places[first as usize - 1].result.clone(), Some(first)),
                    Due::Refuse(rejection) => (Err(rejection), None),
                }
            }
        };
        places.push(Place { asked, name, result, repeats });
    }
    table.seen.extend(judge.into_seen());
    places
}

fn receives(places: &[Place]) -> Receives<'_> {
    let mut receives = Receives::new();
    for (sequence, place) in (1..).zip(places) {
        if let Command::Job(work) = &place.asked
            && let JobOp::Receive { extras, .. } = &**work
            && let Some(name) = &extras.worker
        {
            receives.entry(name).or_default().push((sequence, &extras.acks, &place.result));
        }
    }
    receives
}

/// The calls as a history, for the checks that users have too: all tries of a name are one call.
fn history(calls: &[Call], table: &Table) -> Vec<history::Call> {
    let mut history: Vec<history::Call> = Vec::new();
    let mut known: HashMap<Asked<'_>, usize> = HashMap::new();
    for call in calls {
        let outcome = match &call.outcome {
            Outcome::Executed(executed)
                if matches!(executed.result, Err(Rejection::RequestForgotten { .. })) =>
            {
                history::Outcome::Unknown
            }
            Outcome::Executed(executed) => history::Outcome::Executed {
                sequence: executed.sequence,
                result: answer_of(executed),
            },
            Outcome::NotExecuted => history::Outcome::NotExecuted,
            Outcome::Unknown => history::Outcome::Unknown,
        };
        let duplicate = matches!(&call.outcome, Outcome::Executed(executed) if executed.duplicate);
        let tries = history::Tries { count: 1, duplicate };
        let (action, invoked, returned) = (call.action, call.invoked, Some(call.returned));
        let this = history::Call { action, invoked, returned, outcome, tries };
        match &call.name {
            Some(name) if !table.begun_again(name) => {
                let key = (&*name.client, name.number, call.action);
                match known.get(&key) {
                    Some(index) => {
                        let before: &mut history::Call = &mut history[*index];
                        take_together(before, this);
                    }
                    None => {
                        known.insert(key, history.len());
                        history.push(this);
                    }
                }
            }
            _ => history.push(this),
        }
    }
    history
}

/// A call of `Queues` as a history has it: each try is one.
fn work_history(call: &WorkCall, options: &Options) -> history::work::Call {
    use history::work::{Asked, Back, Told};
    let outcome = match &call.outcome {
        Outcome::Executed(executed)
            if matches!(executed.result, Err(Rejection::RequestForgotten { .. })) =>
        {
            history::Outcome::Unknown
        }
        Outcome::Executed(executed) => history::Outcome::Executed {
            sequence: executed.sequence,
            result: match Told::of(&call.work, &executed.result) {
                // The model judges conditions.
                Told::NoQueue if call.terms.condition.is_some() => Told::Refused,
                told => told,
            },
        },
        Outcome::NotExecuted => history::Outcome::NotExecuted,
        Outcome::Unknown => history::Outcome::Unknown,
    };
    let duplicate = matches!(&call.outcome, Outcome::Executed(executed) if executed.duplicate);
    let mut action = Asked::of(&call.work, call.wait != Some(0));
    // The calendar ends a delay, so wrong clocks can make that early. `check_times` bounds by how much.
    let jumps = || options.faults.iter().any(|(.., fault)| matches!(fault, Fault::Jump { .. }));
    if let Asked::Release { back: Back::Failed(delay) | Back::Untried(delay), .. } = &mut action
        && (options.jobs.is_some() || jumps())
    {
        *delay = (*delay).min(1);
    }
    history::work::Call {
        action,
        invoked: call.invoked,
        returned: Some(call.returned),
        outcome,
        tries: history::Tries { count: 1, duplicate },
    }
}

/// What was found, with the calls that show it.
fn in_full(history: &history::History, finding: &history::Finding) -> String {
    let call = |index: &usize| match index.checked_sub(history.calls.len()) {
        None => format!("{:?}", history.calls[*index]),
        Some(index) => format!("{:?}", history.work[index]),
    };
    let calls: Vec<String> = finding.calls.iter().map(call).collect();
    format!("{:?}: {}\n  {}", finding.class, finding.what, calls.join("\n  "))
}

/// Two tries of a name as one call.
fn take_together(one: &mut history::Call, other: history::Call) {
    use history::Outcome::{Executed, NotExecuted, Unknown};
    match (one.outcome, other.outcome) {
        (_, NotExecuted) => {}
        (NotExecuted, _) => *one = other,
        (before, now) => {
            one.invoked = one.invoked.min(other.invoked);
            one.tries.count += other.tries.count;
            match (before, now) {
                (Executed { .. }, Executed { .. }) => {
                    one.tries.duplicate &= other.tries.duplicate;
                    one.returned = one.returned.min(other.returned);
                }
                (Unknown, Executed { .. }) => {
                    one.tries.duplicate = other.tries.duplicate;
                    (one.outcome, one.returned) = (now, other.returned);
                }
                _ => {}
            }
        }
    }
}

/// Whether a call came before the cluster had a level and a limit. Runs with an upgrade begin at the previous level.
fn has_early_call(entries: &[Entry]) -> bool {
    let (mut level, mut has_limit) = (Level::V0_1, false);
    for (_, operation) in operations(entries) {
        match &operation.command {
            Command::Internal(internal) => match **internal {
                InternalOp::Raise { level: raised } => level = level.max(raised),
                InternalOp::Limit { .. } => has_limit = true,
                _ => {}
            },
            Command::Configure(_) | Command::InForce(_) => {}
            Command::Integer(_) | Command::Job(_) => return level < Level::PREVIOUS || !has_limit,
        }
    }
    false
}

/// Checks all calls of a run, those of `Queues` too, against the agreed order. Returns how often rare things happened.
pub(crate) fn check_answers(
    calls: &[Call],
    work: &[WorkCall],
    ledger: &Ledger,
    options: &Options,
) -> BTreeMap<&'static str, u64> {
    let mut table = Table::new(options.limits);
    assert!(
        !options.opens || !has_early_call(ledger.entries()),
        "a new cluster took a call before its level and its limit"
    );
    let places = replay(ledger.entries(), &mut table, options.limits);
    assert!(
        options.meets_life_cycle() || !table.seen.contains_key("judged_by_replay"),
        "the model does not judge a run that the life cycle leaves as it was"
    );
    if options.jobs.is_some() || options.topics && options.pushes > 0 {
        let mut promises = Promises::new(options.limits);
        for (entry, operation) in operations(ledger.entries()) {
            check_times(&operation, ledger.time_of(entry), options);
            // They know no runs, and no items that change their queues.
            if !options.sqs {
                promises.follow(&operation, ledger.time_of(entry));
            }
        }
        table.seen.extend(promises.seen);
    }
    if options.flows {
        for (name, count) in check_flows(ledger.entries(), options.limits) {
            *table.seen.entry(name).or_default() += count;
        }
    }
    if let Some(jobs) = &options.jobs {
        check_expiries(work, jobs);
    }
    let mut named: HashMap<Asked<'_>, usize> = HashMap::new();
    // How often each answer may be repeated.
    let mut repeats: BTreeMap<u64, usize> = BTreeMap::new();
    for place in &places {
        if let (Some(name), Command::Integer(action)) = (&place.name, &place.asked) {
            *named.entry((&*name.client, name.number, *action)).or_default() += 1;
        }
        if let Some(first) = place.repeats {
            *repeats.entry(first).or_default() += 1;
        }
    }
    let mut answered = BTreeMap::new();
    for call in calls {
        let Outcome::Executed(executed) = &call.outcome else {
            continue;
        };
        let sequence = executed.sequence;
        let place = &places[sequence as usize - 1];
        assert_eq!(
            Command::Integer(call.action),
            place.asked,
            "sequence {sequence} answers another operation"
        );
        assert_eq!(call.name, place.name, "sequence {sequence} answers another request");
        assert_eq!(executed.result, place.result, "sequence {sequence}: {:?}", call.action);
        assert_eq!(place.repeats, None, "sequence {sequence} is not that of an execution");
        if executed.duplicate {
            let left = repeats.get_mut(&sequence).expect("what is repeated is in the order twice");
            *left = left.checked_sub(1).expect("each repeated answer has a place of its own");
        } else {
            let known = answered.insert(sequence, call);
            assert!(known.is_none(), "sequence {sequence} is answered twice");
        }
    }
    let receives = receives(&places);
    for call in work {
        let Outcome::Executed(executed) = &call.outcome else {
            continue;
        };
        let place = &places[executed.sequence as usize - 1];
        let due = answer_due(call, (executed.sequence, &place.result), &receives);
        assert_eq!(executed.result, due, "sequence {}: {:?}", executed.sequence, call.work);
    }
    check_leases(work);
    let mut latest_invocation = 0;
    for (sequence, call) in &answered {
        latest_invocation = latest_invocation.max(call.invoked);
        assert!(
            call.returned >= latest_invocation,
            "sequence {sequence} was answered before an earlier one was asked"
        );
    }
    table.check(calls, &named);
    // These checks see only what callers see.
    let work = work.iter().map(|call| work_history(call, options)).collect();
    let history = history::History::new(history(calls, &table), work);
    for (check, findings) in history.check(history::Checks::default()) {
        let told: Vec<_> = findings.each().map(|finding| in_full(&history, finding)).collect();
        assert!(findings.is_empty(), "{check}: {findings}: {}", told.join("\n"));
    }
    check_pushes(calls, &places, &table);
    table.seen
}

/// Items are distinct. Each answered push adds its item once, however often it was tried. A refused one leaves no trace.
fn check_pushes(calls: &[Call], places: &[Place], table: &Table) {
    let mut pushed: BTreeMap<i64, usize> = BTreeMap::new();
    for place in places {
        if let Command::Integer(IntegerOp::Push { item, .. }) = place.asked
            && place.repeats.is_none()
            && !is_refusal(place.result.as_ref().map(drop).map_err(|rejection| *rejection))
        {
            *pushed.entry(item).or_default() += 1;
        }
    }
    // How often each item was pushed at least and at most, judging by all its answers.
    let mut told: BTreeMap<i64, (usize, usize)> = BTreeMap::new();
    for call in calls {
        let IntegerOp::Push { item, .. } = call.action else {
            continue;
        };
        if call.name.as_ref().is_some_and(|name| table.begun_again(name)) {
            continue;
        }
        let (least, most) = told.entry(item).or_default();
        match &call.outcome {
            Outcome::Executed(executed) if !is_refusal(answer_of(executed)) => {
                (*least, *most) = (1, 1)
            }
            Outcome::Unknown => *most = 1,
            _ => {}
        }
    }
    for (item, (least, most)) in told {
        let times = pushed.get(&item).copied().unwrap_or(0);
        assert!(
            (least..=most).contains(&times),
            "item {item} is pushed {times} times, and the callers were told of {least} to {most}"
        );
    }
}
