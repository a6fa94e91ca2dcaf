//! Backlogs of flows on a small memory, with a worker that does what the libraries do.

use super::flows::{checkpoint, finish, next};
use super::lean::*;
use super::*;
use crate::model::types::Level;

const MEMORY: u64 = 4 << 20;
const WINDOW: u64 = 10_000;

/// The flows of one backlog.
#[derive(Clone, Copy, Debug)]
struct Shape {
    /// How many; 0 for as many as fit.
    flows: u64,
    /// How many children each job has, by its depth.
    fans: &'static [u64],
    /// The queue of all children.
    parts: &'static str,
    /// The bytes of each result.
    result: usize,
}

/// What became of a backlog.
#[derive(Default, Debug)]
struct Outcome {
    deliveries: u64,
    /// After how many of those each flow had finished.
    ends: Vec<u64>,
    others_refused: u64,
}

/// A job's body begins with its depth, and its progress says how many children it has started.
fn run(queues: &mut Queues, shape: Shape, job: &Item) -> bool {
    let depth = usize::from(job.content.body()[0] - b'0');
    let saved = job.flow.as_ref().and_then(|it| it.saved.as_deref()).cloned().unwrap_or_default();
    let (mut version, mut sent) = (saved.version, saved.progress.map_or(0, |it| it.done));
    let (mut live, fan) =
        (saved.children.map_or(0, |it| it.live), shape.fans.get(depth).copied().unwrap_or(0));
    let mut save = |queues: &mut Queues, save: Save| {
        let step = checkpoint(job.lease, version + 1, 100);
        let saved = call(
            queues,
            JobOp::Save(Save {
                children: save.children,
                progress: save.progress,
                wait: save.wait,
                ..step
            }),
        );
        version += u64::from(saved.is_ok());
        saved.is_ok()
    };
    // Each job begins with a step.
    let mut count =
        if saved.checkpoint.is_some() || save(queues, Save::default()) { 100 } else { 0 };
    let has_begun = count > 0;
    while sent < fan && live < WINDOW && count > 0 {
        let items = vec![content(&(depth + 1).to_string()); count.min(fan - sent) as usize];
        let (more, children) =
            (items.len() as u64, vec![Batch { queue: shape.parts.into(), items }]);
        match save(
            queues,
            Save {
                children,
                progress: Some(Progress { done: sent + more, total: fan }),
                ..Save::default()
            },
        ) {
            true if count == 100 => (sent, live) = (sent + more, live + more),
            true => (sent, live, count) = (sent + more, live + more, 0),
            false => count /= 2,
        }
    }
    if live > 0 {
        assert!(save(
            queues,
            Save { wait: Some(if sent < fan { live / 2 } else { 0 }), ..Save::default() }
        ));
    } else if sent < fan || !has_begun {
        assert_eq!(release(queues, job.lease, Released::Snoozed(1), "no child fits"), NONE_LOST);
    } else {
        call(queues, finish(std::slice::from_ref(job), shape.result))
            .expect("a result always fits");
        return depth == 0;
    }
    false
}

/// Stops at `most` finished flows, or when none has finished for long.
fn drain(level: Level, shape: Shape, most: usize) -> Outcome {
    let (mut queues, mut outcome) = (lean_at(level, MEMORY), Outcome::default());
    let one = || JobOp::Push { queue: "flows".into(), items: vec![content(&"0".repeat(200))] };
    let flows = (1..)
        .take_while(|it| {
            (shape.flows == 0 || *it <= shape.flows) && call(&mut queues, one()).is_ok()
        })
        .count();
    let patience = 30_000 + 10 * shape.fans.iter().product::<u64>();
    for round in 0.. {
        let names = if round % 2 == 0 { ["flows", shape.parts] } else { [shape.parts, "flows"] };
        let work = JobOp::Receive {
            queues: names.map(Into::into).into(),
            most: 8,
            lease: None,
            extras: Default::default(),
        };
        let jobs = call(&mut queues, work).unwrap().handed_out().to_vec();
        for job in &jobs {
            outcome.deliveries += 1;
            outcome.ends.extend(run(&mut queues, shape, job).then_some(outcome.deliveries));
        }
        if jobs.is_empty() || round % 50 == 0 {
            tick(&mut queues);
            let sent = call(
                &mut queues,
                JobOp::Push { queue: "other".into(), items: vec![content("mail"); 20] },
            );
            outcome.others_refused += u64::from(sent.is_err());
            call(
                &mut queues,
                JobOp::Remove { queue: "other".into(), which: Which::State(State::Ready) },
            )
            .unwrap();
        }
        if outcome.ends.len() >= flows.min(most)
            || outcome.deliveries > outcome.ends.last().unwrap_or(&0) + patience
        {
            break;
        }
    }
    again(&queues);
    outcome
}

#[test]
fn a_backlog_of_flows_drains_early_flows_first_and_leaves_room_for_others() {
    for shape in [
        Shape { flows: 20, fans: &[600], parts: "flows", result: 8 },
        Shape { flows: 20, fans: &[600], parts: "parts", result: 8 },
        // The results of one fill more than half of the memory.
        Shape { flows: 4, fans: &[2_500], parts: "flows", result: 254 },
        Shape { flows: 8, fans: &[40, 40], parts: "flows", result: 8 },
    ] {
        let Outcome { deliveries, ends, others_refused } = drain(Level::HIGHEST, shape, usize::MAX);
        assert_eq!((ends.len() as u64, others_refused), (shape.flows, 0), "{shape:?}");
        // Children that spawn get their turns in no order, so the flows that have begun go on side by side.
        assert!(shape.fans.len() > 1 || ends[0] < deliveries / 2, "{shape:?}: {ends:?}");
        assert!(
            deliveries < shape.flows * shape.fans.iter().product::<u64>() * 2,
            "{shape:?}: {deliveries}"
        );
    }
}

#[test]
fn flows_finish_although_their_parents_alone_fill_the_memory() {
    for fans in [&[200][..], &[15, 15]] {
        let shape = Shape { flows: 0, fans, parts: "flows", result: 8 };
        let outcome = drain(Level::HIGHEST, shape, 10);
        assert_eq!((outcome.ends.len(), outcome.others_refused), (10, 0), "{shape:?}");
    }
}

#[test]
fn a_plain_job_does_not_wait_for_the_children_before_it() {
    let mut queues = lean_at(Level::HIGHEST, 1 << 30);
    flows::spawn(&mut queues, ["q", "q"], &vec![content("child"); 500]);
    let plain = push(&mut queues, "q", &["plain"]);
    assert!(ids_of(&receive(&mut queues, "q", 2, None)).contains(&plain));
}

/// A flow's children take more memory than stays free. Gives the lease of the next job in their queue, after `more` has come.
fn next_beside_children(options: &ItemOptions, more: &[&str]) -> (Queues, u64) {
    let mut queues = lean_at(Level::HIGHEST, MEMORY);
    push(&mut queues, "q", &["root"]);
    let (lease, mut version) = (next(&mut queues, "q").lease, 1);
    let child = Content::with_options(NOW, options, Vec::new(), b"child");
    let save = |version, count, wait| {
        let children = vec![Batch { queue: "q".into(), items: vec![child.clone(); count] }];
        JobOp::Save(Save { lease, version, children, wait, ..Save::default() })
    };
    while call(&mut queues, save(version, 10, None)).is_ok() {
        version += 1;
    }
    call(&mut queues, JobOp::Save(Save { lease, version, wait: Some(0), ..Save::default() }))
        .unwrap();
    for body in more {
        push(&mut queues, "q", &[body]);
    }
    let lease = next(&mut queues, "q").lease;
    (queues, lease)
}

fn spawn_some(queues: &mut Queues, lease: u64) -> Result<JobReply, Rejection> {
    let children = vec![Batch { queue: "q".into(), items: vec![content("part"); 20] }];
    call(queues, JobOp::Save(Save { lease, version: 1, children, ..Save::default() }))
}

#[test]
fn a_parent_waits_for_no_children_that_cannot_run_before_it() {
    let (mut queues, lease) = next_beside_children(&ItemOptions::default(), &[]);
    assert_eq!(spawn_some(&mut queues, lease), Err(Rejection::FlowsFull { batch: 0 }));

    let (mut queues, lease) = next_beside_children(&in_group("tenant"), &[]);
    spawn_some(&mut queues, lease).expect("its siblings stand behind it");

    let later = ItemOptions { due_time: Some(NOW + 86_400_000), ..ItemOptions::default() };
    let (mut queues, lease) = next_beside_children(&later, &["another root"]);
    spawn_some(&mut queues, lease).expect("the other children are not due");
}

/// Whether a job of `q` can start so many more of these children with its save of this version.
fn spawns(
    queues: &mut Queues,
    (lease, version): (u64, u64),
    child: &Content,
    count: usize,
) -> bool {
    let children = vec![Batch { queue: "parts".into(), items: vec![child.clone(); count] }];
    call(queues, JobOp::Save(Save { lease, version, children, ..Save::default() })).is_ok()
}

#[test]
fn a_parent_that_has_begun_gets_all_its_children_although_new_parents_must_wait() {
    let (mut queues, child) = (lean_at(Level::HIGHEST, MEMORY), content("part"));
    for parent in 0.. {
        push(&mut queues, "q", &["root"]);
        let lease = next(&mut queues, "q").lease;
        if !spawns(&mut queues, (lease, 1), &child, 2) {
            assert!(parent > 2, "{parent}");
            return;
        }
        for version in 2..=50 {
            assert!(spawns(&mut queues, (lease, version), &child, 2), "{parent}, {version}");
        }
    }
}

#[test]
fn parents_that_get_their_turns_at_once_do_not_crowd_each_other_out() {
    let mut queues = lean_at(Level::HIGHEST, 64 << 20);
    push(&mut queues, "q", &["sleepers", "one", "other", "late"]);
    let [sleepers, one, other, late] = [(); 4].map(|()| next(&mut queues, "q").lease);
    // These take the memory, but no turn.
    let later = ItemOptions { due_time: Some(NOW + 86_400_000), ..ItemOptions::default() };
    let (sleeper, mut version) = (Content::with_options(NOW, &later, Vec::new(), &[0; 200]), 1);
    while spawns(&mut queues, (sleepers, version), &sleeper, 100) {
        version += 1;
    }
    let child = content("part");
    for version in 1..=10 {
        for lease in [one, other] {
            assert!(spawns(&mut queues, (lease, version), &child, 100), "{version}");
        }
    }
    assert!(!spawns(&mut queues, (late, 1), &child, 100));
}
