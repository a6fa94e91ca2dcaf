//! Stories: situations as scripts with golden traces, from which a reader can learn the protocol.
//!
//! A file in `stories/` has a situation in words, commands, a line `---`, and the trace that they give.
//! `UPDATE=1 cargo test --profile optimised --test sim stories` writes the traces again; look at the difference before you keep it.
//! `FTQ_STORIES=49,82` plays only those.
//!
//! Every link takes 1 ms, a sync none, clocks agree. Commands, times in milliseconds:
//!
//! ```text
//! replicas N
//! memory BYTES                 what each replica may keep of past entries: with little, a replica that was away must copy
//! call MS rX create LABEL | push QUEUE ITEM | pop QUEUE | top QUEUE | size QUEUE
//! load MS rX QUEUE COUNT       so many pushes, one each millisecond
//! work MS rX push QUEUE COUNT  so many jobs are pushed, at once
//! work MS rX receive QUEUE LEASE WAIT   a worker asks for a job, by a lease of so many seconds, and waits so long for one
//! work MS rX ack LEASE | renew LEASE    by its number: leases count from 1, or from the clock if the level rises
//! work MS rX subscribe QUEUE PATTERN | publish TOPIC
//! work MS rX max-idle QUEUE SECONDS
//! gone MS rX                   the workers that wait there are gone
//! lose MS rX rY KIND COUNT     the first COUNT datagrams from then on with such a chunk are lost; COPY includes its fragments
//! twice MS rX rY KIND COUNT    they come a second time, 1 ms later
//! late MS rX rY KIND COUNT DELAY   they come that much later
//! far MS rX rY DELAY           from then on, all datagrams between the two take that much longer
//! pause MS rX DURATION         the replica does nothing for so long
//! stutter MS rX DURATION RUNS COUNT    it does, so many times, and runs for so long in between
//! crash MS rX                  its process ends
//! restart MS rX                it starts, with what its disk holds
//! leave MS rX                  it is told to stop
//! wipe MS rX                   its process ends, and starts with an empty disk
//! sync MS rX DURATION          its syncs take so long from then on
//! hang MS rX                   its disk hangs: no sync ends
//! unhang MS rX                 its disk works again
//! unreadable MS rX             its storage cannot read the log back
//! copy MS rX                   a copy is made of its disk
//! put-back MS rX               its process ends, and starts with the copy
//! wait-for-all rX              it always starts with --wait-for-all
//! start-wait MS                how long a start waits for the members of the last view; by default 30,000
//! cut MS rX rY                 nothing passes from the one to the other
//! heal MS                      all passes again
//! spare COUNT                  so many more machines, which can join. rX then names a machine, whatever its id
//! list MS rX PLACES            it is asked for this list: "0 1 2=3" has machines 0, 1 and 3, the last one as replica 2
//! join MS rX PLACES            a new machine is started with this list and an empty disk
//! in-force MS PLACES           by then this list must be in force
//! ended MS rX                  by then its process must have ended
//! roll-back MS rX              it starts with the previous release
//! answered MS                  by then all calls so far must have been executed and answered, and workers have jobs
//! members MS COUNT             then so many replicas must be in a view of so many
//! passive MS VIEWS rX…         then these members, or none, must be passive, and so many views must have been formed
//! quick MS SINCE DURATION      no call since that time may have taken longer
//! from MS                      the trace begins; by default at 900
//! calls-only                   the trace does not have what replicas send and write
//! until MS                     the trace ends; later checks still run
//! ```

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use ftqueue::testing::work::{Content, JobOp, Publication, SettingChanges, TopicPattern};
use ftqueue::testing::{
    Chunk, Datagram, IntegerOp, Level, MAX_SLOTS, MAX_TRANSFER, PlantedBug, Subject,
};

use crate::options::{AMPLE_MEMORY, Loss, MILLISECOND, Options};
use crate::trace::{describe, kind};
use crate::world::{EarlyEnd, World};

/// What becomes of some datagrams.
#[derive(Clone, Debug)]
pub(crate) struct Rule {
    from_time: u64,
    from: usize,
    to: usize,
    /// Empty for all.
    kind: String,
    count: usize,
    fate: Fate,
}

/// See the commands.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Fate {
    Lost,
    Twice,
    Late(u64),
}

/// The machine in each slot of a list.
pub(crate) type Places = [Option<u8>; MAX_SLOTS];

/// What else a script does.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Told {
    Pause(usize, u64),
    Crash(usize),
    Restart(usize),
    RollBack(usize),
    Leave(usize),
    /// Its process ends, and comes back at once with such a disk.
    LoseDisk(usize, Loss),
    CopyDisk(usize),
    Hang(usize),
    Unhang(usize),
    LogUnreadable(usize),
    /// Its syncs take so long from now on.
    Sync(usize, u64),
    Cut(usize, usize),
    Heal,
    List(usize, Places),
    Join(usize, Places),
    InForce(Places),
    Ended(usize),
    /// A call of a producer or worker, by its index among those calls.
    Work(usize),
    /// The workers that wait there are gone.
    Gone(usize),
    /// All calls so far must have been executed and answered, and workers must have jobs.
    Answered,
    /// This many replicas must be in a view of this size.
    Members(usize),
    /// There must have been so many views, and the last must have these passive members.
    Passive(usize, Places),
    /// No call since the first time may have taken longer than the second.
    Quick(u64, u64),
}

/// A script that is being run, and its trace so far.
#[derive(Default)]
pub(crate) struct Story {
    rules: Vec<Rule>,
    from: u64,
    until: u64,
    calls_only: bool,
    trace: String,
}

/// A call in a script: one of the seven calls, or a call of a producer or worker with its wait.
#[derive(Default)]
pub(crate) struct Asked {
    pub(crate) calls: Vec<(u64, usize, IntegerOp)>,
    pub(crate) work: Vec<(u64, usize, JobOp, Option<u64>)>,
}

impl Story {
    /// What becomes of a datagram that is sent now, if the script says.
    pub(crate) fn fate(
        &mut self,
        now: u64,
        from: usize,
        to: usize,
        datagram: &Datagram,
    ) -> Option<Fate> {
        let matches = |rule: &&mut Rule| {
            rule.count > 0
                && rule.from_time <= now
                && (rule.from, rule.to) == (from, to)
                && datagram.chunks.iter().any(|chunk| {
                    kind(chunk) == rule.kind
                        || rule.kind.is_empty()
                        || rule.kind == "COPY" && is_of_file(chunk)
                })
        };
        let rule = self.rules.iter_mut().find(matches)?;
        rule.count -= 1;
        Some(rule.fate)
    }

    /// Traces a datagram. Heartbeats are omitted: they only say that all is well.
    pub(crate) fn sent(
        &mut self,
        now: u64,
        from: usize,
        to: usize,
        datagram: &Datagram,
        fate: Option<Fate>,
    ) {
        // FORMATTED goes with each KNOWN, and tells something only to a new disk.
        let is_routine = datagram.chunks.iter().any(|chunk| kind(chunk) == "KNOWN");
        let told = datagram.chunks.iter().filter(|chunk| !is_routine || kind(chunk) != "FORMATTED");
        let told = told.filter(|chunk| {
            !matches!(
                kind(chunk),
                "HEARTBEAT" | "SLOWNESS" | "KNOWN" | "VOUCH" | "CAPACITY" | "ATTAINED"
            )
        });
        let told: Vec<String> = told.map(describe).collect();
        if told.is_empty() {
            return;
        }
        let arrow = match fate {
            None => "->",
            Some(Fate::Lost) => "-x",
            Some(Fate::Twice) => "=>",
            Some(Fate::Late(_)) => "~>",
        };
        self.ring_line(now, &format!("r{from} {arrow} r{to}  {}", told.join(" | ")));
    }

    /// Something happens that calls do not show.
    pub(crate) fn ring_line(&mut self, now: u64, what: &str) {
        if !self.calls_only {
            self.line(now, what);
        }
    }

    /// Later checks do not run, so the trace shows this at any time.
    pub(crate) fn ended_early(mut self, now: u64, cause: EarlyEnd) -> Self {
        (self.from, self.until) = (now, now);
        self.line(now, &format!("the run ends early: {cause:?}"));
        self
    }

    /// Something else happens.
    pub(crate) fn line(&mut self, now: u64, what: &str) {
        if !(self.from..=self.until).contains(&now) {
            return;
        }
        let (ms, micros) = (now / MILLISECOND, now / 1_000 % 1_000);
        writeln!(self.trace, "{ms:4}.{micros:03}ms {what}").expect("a string takes it");
    }
}

fn is_of_file(chunk: &Chunk) -> bool {
    matches!(chunk, Chunk::Fragment(fragment) if matches!(fragment.transfer.subject, Subject::File(_)))
}

/// The trace that a script gives.
fn play(script: &str, planted: Option<PlantedBug>) -> String {
    let commands: Vec<Vec<&str>> = script
        .lines()
        .filter(|line| !line.starts_with('#') && !line.trim().is_empty())
        .map(|line| line.split_whitespace().collect())
        .collect();
    let number = |word: &str| word.parse::<u64>().unwrap_or_else(|_| panic!("{word} is no number"));
    let time = |word: &str| number(word) * MILLISECOND;
    let replica = |word: &str| number(word.trim_start_matches('r')) as usize;
    let item = |word: &str| word.parse::<i64>().unwrap_or_else(|_| panic!("{word} is no number"));
    let mut story = Story { from: time("900"), until: time("1000"), ..Story::default() };
    let mut events = Vec::new();
    let places = |words: &[&str]| {
        let mut places = Places::default();
        for word in words {
            let (id, machine) = word.split_once('=').unwrap_or((word, word));
            places[replica(id)] = u8::try_from(number(machine)).ok();
        }
        places
    };
    let (mut replicas, mut spare, mut loaded) = (3, 0, 0);
    let mut memory = AMPLE_MEMORY;
    let mut asked = Asked::default();
    let (mut wait_for_all, mut start_wait) = (Vec::new(), 30_000 * MILLISECOND);
    for command in &commands {
        match command.as_slice() {
            ["replicas", count] => replicas = number(count) as usize,
            ["memory", bytes] => memory = number(bytes) as usize,
            ["call", at, node, action, arguments @ ..] => {
                let argument = |index: usize| item(arguments[index]);
                let action = match *action {
                    "create" => IntegerOp::Create { label: argument(0) },
                    "push" => IntegerOp::Push { queue: argument(0), item: argument(1) },
                    "pop" => IntegerOp::Pop { queue: argument(0) },
                    "top" => IntegerOp::Top { queue: argument(0) },
                    "size" => IntegerOp::Size { queue: argument(0) },
                    other => panic!("{other} is no operation"),
                };
                asked.calls.push((time(at), replica(node), action));
            }
            ["load", at, node, queue, count] => {
                // The checks tell items apart by their values.
                let first = loaded;
                loaded += number(count);
                for (place, at) in (0..number(count)).map(|place| (place, number(at) + place)) {
                    let action =
                        IntegerOp::Push { queue: item(queue), item: (first + place) as i64 };
                    asked.calls.push((at * MILLISECOND, replica(node), action));
                }
            }
            ["work", at, node, what, arguments @ ..] => {
                let (work, wait) = work(what, arguments);
                asked.work.push((time(at), replica(node), work, wait));
            }
            ["gone", at, node] => events.push((time(at), Told::Gone(replica(node)))),
            ["start-wait", ms] => start_wait = ms.parse::<u64>().unwrap() * MILLISECOND,
            ["wait-for-all", node] => wait_for_all.push(replica(node)),
            ["spare", count] => spare = number(count) as usize,
            ["list", at, node, list @ ..] => {
                events.push((time(at), Told::List(replica(node), places(list))))
            }
            ["join", at, node, list @ ..] => {
                events.push((time(at), Told::Join(replica(node), places(list))))
            }
            ["in-force", at, list @ ..] => events.push((time(at), Told::InForce(places(list)))),
            ["ended", at, node] => events.push((time(at), Told::Ended(replica(node)))),
            ["calls-only"] => story.calls_only = true,
            [fate @ ("lose" | "twice" | "late"), at, from, to, kind, count, rest @ ..] => {
                let fate = match *fate {
                    "lose" => Fate::Lost,
                    "twice" => Fate::Twice,
                    _ => Fate::Late(time(rest[0])),
                };
                let (from_time, kind) = (time(at), (*kind).to_owned());
                let (from, to, count) = (replica(from), replica(to), number(count) as usize);
                story.rules.push(Rule { from_time, from, to, kind, count, fate });
            }
            ["far", at, one, other, delay] => {
                let (from_time, fate, count) = (time(at), Fate::Late(time(delay)), usize::MAX);
                for (from, to) in [(one, other), (other, one)] {
                    let (from, to, kind) = (replica(from), replica(to), String::new());
                    story.rules.push(Rule { from_time, from, to, kind, count, fate });
                }
            }
            ["pause", at, node, duration] => {
                events.push((time(at), Told::Pause(replica(node), time(duration))));
            }
            ["stutter", at, node, duration, runs, count] => {
                let each = time(duration) + time(runs);
                for at in (0..number(count)).map(|count| time(at) + count * each) {
                    events.push((at, Told::Pause(replica(node), time(duration))));
                }
            }
            ["crash", at, node] => events.push((time(at), Told::Crash(replica(node)))),
            ["restart", at, node] => events.push((time(at), Told::Restart(replica(node)))),
            ["leave", at, node] => events.push((time(at), Told::Leave(replica(node)))),
            ["roll-back", at, node] => events.push((time(at), Told::RollBack(replica(node)))),
            ["unreadable", at, node] => events.push((time(at), Told::LogUnreadable(replica(node)))),
            ["wipe", at, node] => {
                events.push((time(at), Told::LoseDisk(replica(node), Loss::Wiped)));
            }
            ["sync", at, node, duration] => {
                events.push((time(at), Told::Sync(replica(node), time(duration))));
            }
            ["hang", at, node] => events.push((time(at), Told::Hang(replica(node)))),
            ["unhang", at, node] => events.push((time(at), Told::Unhang(replica(node)))),
            ["copy", at, node] => events.push((time(at), Told::CopyDisk(replica(node)))),
            ["put-back", at, node] => {
                events.push((time(at), Told::LoseDisk(replica(node), Loss::OldCopy)));
            }
            ["cut", at, from, to] => {
                events.push((time(at), Told::Cut(replica(from), replica(to))));
            }
            ["answered", at] => events.push((time(at), Told::Answered)),
            ["members", at, count] => {
                events.push((time(at), Told::Members(number(count) as usize)));
            }
            ["passive", at, views, ids @ ..] => {
                let ids = Vec::from_iter(ids.iter().map(|id| id.trim_start_matches('r')));
                events.push((time(at), Told::Passive(number(views) as usize, places(&ids))));
            }
            ["quick", at, since, most] => {
                events.push((time(at), Told::Quick(time(since), time(most))));
            }
            ["heal", at] => events.push((time(at), Told::Heal)),
            ["from", at] => story.from = time(at),
            ["until", at] => story.until = time(at),
            other => panic!("no command: {other:?}"),
        }
    }
    let last = events.iter().map(|(at, _)| *at).fold(story.until, u64::max);
    let (machines, changes_from) = (replicas + spare, (spare > 0).then_some(replicas));
    // The entries of the level and the limit would only distract from a story of plain calls.
    let needs_level = asked.work.iter().any(|(_, _, work, _)| work.level() > Level::V0_2);
    let opens =
        spare > 0 || needs_level || events.iter().any(|(_, it)| matches!(it, Told::RollBack(_)));
    let (log_memory, max_message) = (vec![memory; machines], opens.then_some(MAX_TRANSFER));
    let options = Options {
        log_memory,
        opens,
        wait_for_all,
        start_wait,
        changes_from,
        max_message,
        ..Options::quiet(machines)
    };
    let mut world = World::new(options, planted);
    world.tell(story, asked, events);
    world.run_until(last).trace
}

/// What a producer or worker asks, and how long it waits.
fn work(what: &str, arguments: &[&str]) -> (JobOp, Option<u64>) {
    let number = |word: &str| word.parse::<u64>().unwrap_or_else(|_| panic!("{word} is no number"));
    match (what, arguments) {
        ("push", [queue, count]) => {
            let job = |place: u64| Content::new(0, Vec::new(), place.to_string().as_bytes());
            let items = (1..=number(count)).map(job).collect();
            (JobOp::Push { queue: (*queue).into(), items }, None)
        }
        ("receive", [queue, lease, wait]) => {
            let lease = u32::try_from(number(lease)).ok();
            let work = JobOp::Receive {
                queues: vec![(*queue).into()],
                most: 1,
                lease,
                extras: Default::default(),
            };
            (work, Some(number(wait) * MILLISECOND))
        }
        ("subscribe", [queue, pattern]) => {
            let pattern = TopicPattern::new(pattern).expect("a pattern");
            (JobOp::Subscribe { queue: (*queue).into(), pattern, lossy: false }, None)
        }
        ("publish", [topic]) => {
            let items = vec![Content::new(0, Vec::new(), b"news")];
            let publications = vec![Publication { topic: (*topic).into(), items }];
            (JobOp::Publish { acks: Vec::new(), pushes: Vec::new(), publications }, None)
        }
        ("max-idle", [queue, seconds]) => {
            let max_idle = u32::try_from(number(seconds)).ok();
            let changes = SettingChanges { max_idle, ..Default::default() };
            (JobOp::Set { queue: (*queue).into(), changes, texts: Default::default() }, None)
        }
        ("ack", [lease]) => (JobOp::Ack { leases: vec![number(lease)] }, None),
        ("renew", [lease]) => (JobOp::Renew { leases: vec![number(lease)], lease: None }, None),
        other => panic!("nobody can ask {other:?}"),
    }
}

fn paths() -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/sim/stories");
    let stories = std::fs::read_dir(folder).expect("the stories");
    let mut paths: Vec<_> = stories.map(|entry| entry.expect("a story").path()).collect();
    paths.sort();
    assert!(paths.len() >= 10, "the stories are there");
    paths
}

/// A story with more load than this takes as long as all others, and catches no bug that those do not.
#[cfg(feature = "planted-bugs")]
const MOST_LOAD: u64 = 10_000;

/// How many pushes a story has by `load`.
#[cfg(feature = "planted-bugs")]
fn load_of(text: &str) -> u64 {
    let loads = text.lines().filter(|line| line.starts_with("load "));
    loads.filter_map(|line| line.split(' ').next_back()?.parse::<u64>().ok()).sum()
}

/// The names of the stories in which planted bugs are looked for, the quickest first.
#[cfg(feature = "planted-bugs")]
pub(crate) fn quick_stories() -> Vec<String> {
    let load = |path: &PathBuf| load_of(&std::fs::read_to_string(path).expect("a story"));
    let mut paths = paths();
    paths.retain(|path| load(path) <= MOST_LOAD);
    paths.sort_by_cached_key(load);
    paths.iter().filter_map(|path| Some(path.file_stem()?.to_str()?.to_owned())).collect()
}

/// Whether the list of replicas can change in a story.
#[cfg(feature = "planted-bugs")]
pub(crate) fn changes_list(name: &str) -> bool {
    text_of(name).contains("\nspare ")
}

#[cfg(feature = "planted-bugs")]
fn text_of(name: &str) -> String {
    let path = paths().into_iter().find(|path| path.ends_with(format!("{name}.txt")));
    std::fs::read_to_string(path.expect("a story of that name")).expect("a story")
}

/// Plays a story with a planted bug. Panics when a check fails; another trace alone does not count.
#[cfg(feature = "planted-bugs")]
pub(crate) fn play_with(name: &str, bug: PlantedBug) {
    play(text_of(name).split_once("---\n").expect("a script and its trace").0, Some(bug));
}

/// How a story differs from its file, if it does.
fn difference(path: &Path) -> Option<String> {
    let text = std::fs::read_to_string(path).expect("a story");
    let (script, golden) = text.split_once("---\n").expect("a script and its trace");
    let trace = match crate::threads::panic_of(|| play(script, None)) {
        Ok(trace) if trace == golden => return None,
        Ok(trace) => trace,
        Err(said) => return Some(format!("{} fails a check: {said}", path.display())),
    };
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(path, format!("{script}---\n{trace}")).expect("a story to update");
    }
    Some(format!("{}:\n{trace}", path.display()))
}

/// Whether a story has a load, or lasts for ten seconds or more. Those take most of the time, so `cargo test` leaves them out.
fn is_long(path: &Path) -> bool {
    let text = std::fs::read_to_string(path).expect("a story");
    text.lines().filter_map(|line| line.split_once(' ')).any(|(command, rest)| {
        command == "load" || command == "until" && rest.parse().is_ok_and(|ms: u64| ms >= 10_000)
    })
}

#[test]
fn short_stories() {
    play_all(paths().into_iter().filter(|path| !is_long(path)).collect());
}

/// They need optimisation, so only `main.rs` makes a test of this.
pub(crate) fn play_long_stories() {
    play_all(paths().into_iter().filter(|path| is_long(path)).collect());
}

fn play_all(mut paths: Vec<PathBuf>) {
    if let Ok(only) = std::env::var("FTQ_STORIES") {
        let is_named = |name: &str| only.split(',').any(|one| name.starts_with(one));
        paths.retain(|path| path.file_name().and_then(|name| name.to_str()).is_some_and(is_named));
    }
    let changed = Mutex::new(BTreeSet::new());
    crate::threads::each_on_all_cores(paths.len() as u64, |index| {
        let found = difference(&paths[index as usize]);
        changed.lock().expect("no story runs under the lock").extend(found);
        true
    });
    let changed =
        Vec::from_iter(changed.into_inner().expect("no story runs under the lock")).join("\n");
    assert!(changed.is_empty(), "these stories go otherwise (UPDATE=1 keeps it so):\n{changed}");
}
