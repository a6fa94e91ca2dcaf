//! The jobs of simulated flows. A job's body is its name, which decides all that it does, in each attempt alike.
//!
//! `4` is a root, `4/0` its first child, and `4/0+` a sibling which that child adds. A job's result is its own value plus the
//! results of its children.

use ftqueue::testing::work::{Batch, Content, ItemOptions};

use crate::jobs::WRONG_TIME;
use crate::random::Random;

/// Workers receive from these.
pub(crate) const QUEUES: [&str; 3] = ["pages", "chapters", "books"];
/// Each root commits its result to this queue.
pub(crate) const TOTALS: &str = "totals";
/// In runs with failure handlers, half of the jobs have one of these tasks. Both have a handler.
pub(super) const TASKS: [&str; 2] = ["undo", "note"];

/// What the sender of a job knows.
#[derive(Clone, Copy)]
pub(super) struct Sending {
    /// The true time.
    pub(super) time: u64,
    pub(super) has_tasks: bool,
    /// Whether jobs can carry their tasks' options.
    pub(super) has_risen: bool,
}

/// A job, by its name.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Job(String);

impl Job {
    pub(super) fn root(number: u64) -> Self {
        Self(number.to_string())
    }

    pub(crate) fn of(content: &Content) -> Self {
        Self(text_of(content).to_owned())
    }

    pub(crate) fn parent(&self) -> Option<Self> {
        self.0.rsplit_once('/').map(|(parent, _)| Self(parent.to_owned()))
    }

    pub(crate) fn is_child_of(&self, other: &Self) -> bool {
        self.0.rsplit_once('/').is_some_and(|(parent, _)| parent == other.0)
    }

    pub(crate) fn descends_from(&self, other: &Self) -> bool {
        self.0.strip_prefix(&other.0).is_some_and(|rest| rest.starts_with('/'))
    }

    pub(super) fn child(&self, number: u64) -> Self {
        Self(format!("{}/{number}", self.0))
    }

    pub(super) fn sibling(&self) -> Option<Self> {
        (self.depth() > 0 && self.random(1).per_mille(150)).then(|| Self(format!("{}+", self.0)))
    }

    /// How many children it starts itself.
    pub(crate) fn children(&self) -> u64 {
        match self.depth() {
            0 => self.random(2).between(2, 4),
            1 => self.random(2).pick(&[0, 0, 0, 0, 0, 1, 3]),
            2 => self.random(2).pick(&[0, 0, 0, 0, 0, 0, 2]),
            _ => 0,
        }
    }

    pub(crate) fn value(&self) -> u64 {
        self.random(3).below(1 << 32)
    }

    /// The job as it is pushed. Parents and children can share a queue, a group or a key.
    pub(super) fn batch(&self, Sending { time, has_tasks, has_risen }: Sending) -> Batch {
        let mut random = self.random(4);
        let key = random.per_mille(150).then(|| "key".into());
        let mut of_task = self.random(5);
        let task = (has_tasks && of_task.per_mille(500)).then(|| of_task.pick(&TASKS));
        let mut carries = |often| task.is_some() && has_risen && of_task.per_mille(often);
        let options = ItemOptions {
            on_failure: carries(700).then_some(true),
            keep_key: (carries(300) && key.is_some()).then_some(1),
            key_window: (carries(100) && key.is_some()).then_some(1),
            group: random.per_mille(150).then(|| "group".into()),
            replace: (key.is_some() && random.per_mille(500)).then_some(true),
            key,
            delay: random.per_mille(50).then_some(30),
            ttl: random.per_mille(50).then_some(100),
            ..ItemOptions::default()
        };
        // Only the calendar may count for these.
        let time = if options.delay.or(options.ttl).is_some() { WRONG_TIME } else { time };
        let body = padded(&self.0, &mut random);
        let headers = Vec::from_iter(task.map(|task| ("task", task)));
        let items = vec![Content::with_options(time, &options, headers, body.as_bytes())];
        Batch { queue: random.pick(&QUEUES).into(), items }
    }

    fn depth(&self) -> usize {
        self.0.matches('/').count()
    }

    fn random(&self, purpose: u64) -> Random {
        let mix = |mut hash: Random, byte| Random::new(hash.next() ^ u64::from(byte));
        self.0.bytes().fold(Random::new(purpose), mix)
    }
}

/// What a job has done so far. It is the job's checkpoint, and at last its result.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Tally {
    /// How many children it has started.
    pub(crate) started: u64,
    /// The number of the last result that it has read, and how many children were done then.
    pub(super) read: u64,
    pub(crate) done: u64,
    /// Its value plus the results that it has read.
    pub(crate) sum: u64,
}

impl Tally {
    pub(crate) fn of(content: &Content) -> Self {
        let mut numbers = text_of(content).split(' ').map(|it| it.parse().expect("a number"));
        let [started, read, done, sum] = [(); 4].map(|()| numbers.next().expect("four numbers"));
        Self { started, read, done, sum }
    }

    pub(super) fn content(self, random: &mut Random) -> Content {
        let Self { started, read, done, sum } = self;
        Content::of_body(padded(&format!("{started} {read} {done} {sum}"), random).as_bytes())
    }
}

/// Some bodies are long enough for body files.
fn padded(text: &str, random: &mut Random) -> String {
    format!("{text:0$}", if random.per_mille(200) { 300 } else { 0 })
}

fn text_of(content: &Content) -> &str {
    str::from_utf8(content.body()).expect("only texts are sent").trim_end()
}
