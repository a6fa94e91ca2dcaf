//! What a seed chooses before its run: the application's tasks, the settings of its queues, and how much goes wrong.

use ftqueue::testing::PlantedBug;

use crate::oracle::Property;
use crate::random::Random;

/// The queues of the tasks.
pub(crate) const QUEUES: [&str; 2] = ["orders", "parts"];
/// The dead-letter queue. No worker takes its jobs.
pub(crate) const LETTERS: &str = "letters";
/// The queue of the children of [`Call::Crowd`].
pub(crate) const CROWD: &str = "crowd";
/// For how long a key is kept, in seconds.
pub(crate) const KEPT: u32 = 12;
/// The `max_age` of a queue that has one, in seconds.
pub(crate) const QUEUE_AGE: u32 = 35;

/// The depth of each task in a flow. A task starts only children of the next depth.
const DEPTHS: [usize; 7] = [0, 0, 0, 1, 1, 2, 3];

/// One call in the function of a task.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Call {
    /// It has an effect in the books, such as a charge.
    Step,
    /// It starts a child for each of these tasks.
    Spawn(Vec<usize>),
    /// It starts more children than one operation can cancel. Only one job of a run does.
    Crowd,
    Join,
    Sleep,
    /// It waits for a signal, with a timeout.
    Wait,
}

/// What a task's failure handler really does, whatever its queue is told.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Handling {
    None,
    Notifies,
    Undoes,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Keys {
    None,
    Plain,
    Replace,
    Kept,
    Window,
}

#[derive(Clone, Debug)]
pub(crate) struct Task {
    pub(crate) name: String,
    /// An index into [`QUEUES`].
    pub(crate) queue: usize,
    pub(crate) calls: Vec<Call>,
    pub(crate) handling: Handling,
    /// Whether its queue is told the truth about `undoes`, or nothing.
    pub(crate) declares_undoes: bool,
    /// Whether only its jobs say that it has a handler, and not its queue.
    pub(crate) carries_handler: bool,
    pub(crate) keys: Keys,
    /// Whether it goes on after a join at which a child has not succeeded.
    pub(crate) tolerates: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Queue {
    pub(crate) max_attempts: u32,
    pub(crate) has_letters: bool,
    pub(crate) keeps_keys: bool,
    pub(crate) has_max_age: bool,
    pub(crate) has_keep_dead: bool,
}

/// Probabilities are in thousandths, and times in seconds.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) seed: u64,
    pub(crate) tasks: Vec<Task>,
    pub(crate) queues: [Queue; 2],
    /// The tasks that are sent. They are few, so that their keys collide.
    pub(crate) sent: Vec<usize>,
    /// The task of the schedule, and its interval.
    pub(crate) schedule: Option<(usize, u64)>,
    pub(crate) workers: usize,
    /// How likely a call fails, and a call of a handler.
    pub(crate) failing: [u64; 2],
    /// How likely a job has a group, and a time limit.
    pub(crate) grouped: u64,
    pub(crate) limited: u64,
    /// How likely the operator acts, each time that it could.
    pub(crate) meddling: u64,
    /// Whether the operator also overrides the rules. Each override excuses something, so many runs have none.
    pub(crate) overrides: bool,
    /// A small memory in bytes, and when other jobs fill it for good.
    pub(crate) memory: Option<(u64, u64)>,
    /// Until when the rules of 0.6.0 hold.
    pub(crate) raise_at: u64,
    /// From when on the flows that begin are judged in full.
    pub(crate) judged_from: u64,
    pub(crate) properties: Vec<Property>,
    /// Whether it takes snapshots, and checks the invariants of the state.
    pub(crate) checks_state: bool,
    pub(crate) planted: Option<PlantedBug>,
    pub(crate) is_traced: bool,
}

impl Plan {
    pub(crate) fn of(seed: u64) -> Self {
        let random = &mut Random::new(seed).fork();
        let mut tasks = Vec::from_iter((0..DEPTHS.len()).map(|index| Task::of(index, random)));
        let sent = Vec::from_iter((0..random.between(1, 3)).map(|_| random.pick(&SENT)));
        let schedule = random.per_mille(300).then(|| (random.pick(&SENT), random.between(5, 12)));
        if let Some((task, _)) = schedule {
            tasks[task].keys = random.pick(&[Keys::Plain, Keys::Plain, Keys::Kept]);
        }
        let memory =
            random.per_mille(150).then(|| (random.between(110, 250) << 10, random.below(20)));
        if memory.is_none() && seed.is_multiple_of(25) {
            tasks[sent[0]].calls.insert(0, Call::Crowd);
            tasks[sent[0]].calls.push(Call::Join);
        }
        let raise_at = if random.per_mille(150) { random.between(3, 20) } else { 0 };
        Self {
            seed,
            tasks,
            queues: [(); 2].map(|()| Queue {
                max_attempts: random.pick(&[1, 2, 3]),
                has_letters: random.per_mille(500),
                keeps_keys: random.per_mille(80),
                has_max_age: random.per_mille(80),
                has_keep_dead: random.per_mille(80),
            }),
            sent,
            schedule,
            workers: random.pick(&[1, 3, 5, 8]),
            failing: [random.pick(&[40, 100, 200]), random.pick(&[0, 60, 250])],
            grouped: random.pick(&[0, 0, 300, 800]),
            limited: random.pick(&[0, 100, 300]),
            meddling: random.pick(&[60, 150, 300]),
            overrides: random.per_mille(500),
            memory,
            raise_at,
            judged_from: raise_at,
            properties: Property::ALL.to_vec(),
            checks_state: true,
            planted: None,
            is_traced: false,
        }
    }

    /// The same under the rules of 0.6.0, and judged all the same.
    pub(crate) fn frozen(self) -> Self {
        Self { raise_at: u64::MAX, judged_from: 0, overrides: false, ..self }
    }

    #[cfg(feature = "planted-bugs")]
    pub(crate) fn with_bug(self, bug: PlantedBug) -> Self {
        Self { planted: Some(bug), ..self }
    }

    pub(crate) fn queue_of(&self, task: usize) -> &Queue {
        &self.queues[self.tasks[task].queue]
    }
}

/// The tasks that can be sent. Those without children come often, because only they become dead letters.
const SENT: [usize; 8] = [0, 1, 2, 3, 4, 5, 6, 6];

impl Task {
    fn of(index: usize, random: &mut Random) -> Self {
        let below = Vec::from_iter((0..DEPTHS.len()).filter(|it| DEPTHS[*it] == DEPTHS[index] + 1));
        let simple = |random: &mut Random| match random.below(10) {
            0 => Call::Sleep,
            1 | 2 => Call::Wait,
            _ => Call::Step,
        };
        let mut calls = Vec::from_iter((0..random.between(1, 2)).map(|_| simple(random)));
        if !below.is_empty() && random.per_mille([800, 550, 300][DEPTHS[index]]) {
            let children = (0..random.between(1, 2)).map(|_| random.pick(&below)).collect();
            calls.insert(random.index(2), Call::Spawn(children));
            calls.push(Call::Join);
        }
        calls.extend(random.per_mille(700).then_some(Call::Step));
        let keys =
            [Keys::None, Keys::Plain, Keys::Plain, Keys::Plain, Keys::Replace, Keys::Replace];
        Self {
            name: format!("t{index}"),
            queue: random.index(QUEUES.len()),
            calls,
            handling: match random.below(10) {
                0..2 => Handling::None,
                2..5 => Handling::Notifies,
                _ => Handling::Undoes,
            },
            declares_undoes: random.per_mille(750),
            carries_handler: random.per_mille(300),
            keys: match random.below(12) {
                0 => Keys::Kept,
                1 => Keys::Window,
                _ => random.pick(&keys),
            },
            tolerates: random.per_mille(300),
        }
    }
}
