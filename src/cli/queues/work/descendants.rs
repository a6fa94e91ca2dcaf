//! Finds and stops all processes of a job, also those that have left its process group, as `timeout` and `setsid` do.

use std::collections::BTreeSet;
use std::time::Duration;

use rustix::process::{
    Pid, Signal, WaitOptions, WaitStatus, getpid, kill_process_group, test_kill_process_group, wait,
};
use tokio::signal::unix;
use tokio::time::{sleep, timeout};

pub(super) use self::system::adopt_orphans;

/// How long killed processes are waited for. One that hangs in the kernel can take for ever.
pub(super) const AFTER_KILL: Duration = Duration::from_secs(5);
/// The first and the longest pause between two looks at the processes.
const PAUSES: (Duration, Duration) = (Duration::from_millis(10), Duration::from_millis(500));

/// A job's processes, by their groups: a signal to a group also reaches a child that was started since the last look. No stranger
/// can join these groups, because the guard has a session of its own.
pub(super) struct Descendants {
    /// A process whose children all belong to the job.
    ancestor: Option<i32>,
    groups: BTreeSet<i32>,
}

/// A process that has not ended.
struct Process {
    id: i32,
    parent: i32,
    group: i32,
}

impl Descendants {
    /// Those of the job that this process has started.
    pub(super) fn of_guard(job: Pid) -> Self {
        Self { ancestor: Some(raw(getpid())), groups: [raw(job)].into() }
    }

    /// Those that can still be traced to a job whose guard is dead.
    pub(super) fn of_group(group: i32) -> Self {
        Self { ancestor: None, groups: [group].into() }
    }

    /// Sends SIGTERM, and SIGKILL when `grace` ends. Returns as soon as all are gone.
    pub(super) async fn stop(mut self, grace: impl Future<Output = ()>) {
        self.look();
        self.signal(Signal::TERM);
        // A suspended process handles no SIGTERM.
        self.signal(Signal::CONT);
        tokio::select! {
            () = self.gone(None) => return,
            () = grace => {}
        }
        drop(timeout(AFTER_KILL, self.gone(Some(Signal::KILL))).await);
    }

    /// Waits until none is left, and sends `signal` after each look.
    async fn gone(&mut self, signal: Option<Signal>) {
        let (mut pause, longest) = PAUSES;
        loop {
            self.look();
            signal.into_iter().for_each(|signal| self.signal(signal));
            // A look can miss a process whose parent ends meanwhile. Then the guard still has a child.
            let has_child = self.ancestor.is_some() && reap(|_, _| ());
            if self.groups.is_empty() && !has_child {
                return;
            }
            sleep(pause).await;
            pause = longest.min(2 * pause);
        }
    }

    /// Adds the groups that are new. Forgets the empty ones, whose numbers can be given to others.
    fn look(&mut self) {
        let Some(mut others) = system::processes() else {
            let exists = |group| test_kill_process_group(group).is_ok();
            return self.groups.retain(|group| Pid::from_raw(*group).is_some_and(exists));
        };
        // A guard leads its own group. A signal to group 1 would go to all processes.
        others.retain(|process| Some(process.group) != self.ancestor && process.group > 1);
        let known = std::mem::take(&mut self.groups);
        let mut parents = BTreeSet::from_iter(self.ancestor);
        while let Some(index) = others.iter().position(|Process { parent, group, .. }| {
            parents.contains(parent) || known.contains(group) || self.groups.contains(group)
        }) {
            let found = others.swap_remove(index);
            parents.insert(found.id);
            self.groups.insert(found.group);
        }
    }

    fn signal(&self, signal: Signal) {
        for group in self.groups.iter().copied().filter_map(Pid::from_raw) {
            // It may have ended just now.
            kill_process_group(group, signal).unwrap_or_default();
        }
    }
}

fn raw(process: Pid) -> i32 {
    process.as_raw_nonzero().get()
}

/// Collects the children that have ended, adopted ones too. Gives whether others are left.
pub(super) fn reap(mut ended: impl FnMut(Pid, WaitStatus)) -> bool {
    loop {
        match wait(WaitOptions::NOHANG) {
            Ok(Some((child, status))) => ended(child, status),
            Ok(None) => return true,
            Err(_) => return false,
        }
    }
}

/// Collects children at each SIGCHLD, so that none stays a zombie.
pub(super) async fn keep_reaping(mut child_ended: unix::Signal) {
    while child_ended.recv().await.is_some() {
        reap(|_, _| ());
    }
}

#[cfg(linux_calls)]
mod system {
    use std::fs;

    use super::{Process, getpid, raw};

    /// Makes this process the parent of its descendants whose own parents end.
    pub(crate) fn adopt_orphans() {
        // Some sandboxes refuse. Orphans are then found only by their groups.
        rustix::process::set_child_subreaper(Some(getpid())).unwrap_or_default();
        // Lists of processes would show `exe`. And a guard must survive `killall -9 ftqueue`.
        rustix::thread::set_name(c"ftq-guard").unwrap_or_default();
    }

    pub(super) fn processes() -> Option<Vec<Process>> {
        // The numbers in the /proc of another namespace mean other processes here.
        if fs::read_link("/proc/self").ok()?.to_str()?.parse() != Ok(raw(getpid())) {
            return None;
        }
        let entries = fs::read_dir("/proc").ok()?.flatten();
        Some(
            entries
                .filter_map(|entry| process(entry.file_name().to_str()?.parse().ok()?))
                .collect(),
        )
    }

    fn process(id: i32) -> Option<Process> {
        let stat = fs::read(format!("/proc/{id}/stat")).ok()?;
        // The name before the fields can hold any bytes.
        let fields = str::from_utf8(stat.rsplit(|byte| *byte == b')').next()?).ok()?;
        let mut fields = fields.split_whitespace();
        let (state, parent, group) = (fields.next()?, fields.next()?, fields.next()?);
        // The first thread can be a zombie while others run.
        let has_ended = state == "Z" && fields.nth(14) == Some("1");
        (!has_ended).then_some(Process {
            id,
            parent: parent.parse().ok()?,
            group: group.parse().ok()?,
        })
    }
}

#[cfg(not(linux_calls))]
mod system {
    use std::process::Command;

    use super::Process;

    /// POSIX has no way to do this. Orphans are found only by their groups.
    pub(crate) fn adopt_orphans() {}

    pub(super) fn processes() -> Option<Vec<Process>> {
        let columns = ["-o", "pid=", "-o", "ppid=", "-o", "pgid=", "-o", "stat="];
        let listed = Command::new("/bin/ps").arg("-A").args(columns).output().ok()?;
        let lines = String::from_utf8_lossy(&listed.stdout);
        listed.status.success().then(|| lines.lines().filter_map(process).collect())
    }

    fn process(line: &str) -> Option<Process> {
        let mut fields = line.split_whitespace();
        let mut number = || fields.next()?.parse().ok();
        let process = Process { id: number()?, parent: number()?, group: number()? };
        (!fields.next()?.starts_with('Z')).then_some(process)
    }
}
