//! The commands as a user meets them: real processes on loopback, their output and their exit codes.

mod memory;
mod progress;

use std::ffi::OsStr;
use std::io::{BufRead, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Output, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

const PROGRAM: &str = env!("CARGO_BIN_EXE_ftqueue");

/// How long anything may take here; a matter of milliseconds when nothing is wrong.
const PATIENCE: Duration = Duration::from_secs(30);

/// The program, without what the environment of the tests says to it.
fn ftqueue(arguments: &[&str]) -> Command {
    let mut command = Command::new(PROGRAM);
    let ours = std::env::vars_os().map(|(name, _)| name);
    for name in ours.filter(|name| name.to_string_lossy().starts_with("FTQUEUE_")) {
        command.env_remove(name);
    }
    command.args(arguments).stdin(Stdio::null());
    command
}

/// A command as the argument of another one, such as `nohup`.
fn under(before: &[&str], command: &Command) -> Command {
    let mut words = before.iter().map(OsStr::new).chain([command.get_program()]);
    let mut under = Command::new(words.next().unwrap());
    under.args(words).args(command.get_args()).stdin(Stdio::null());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => under.env(name, value),
            None => under.env_remove(name),
        };
    }
    under
}

fn run(arguments: &[&str]) -> (i32, String, String) {
    outcome(&ftqueue(arguments).output().unwrap())
}

fn outcome(output: &Output) -> (i32, String, String) {
    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
    (output.status.code().unwrap_or(-1), text(&output.stdout), text(&output.stderr))
}

fn signal(child: &Child, signal: Signal) {
    kill_process(Pid::from_child(child), signal).unwrap();
}

/// Waits for something that happens soon.
fn wait_for<T>(what: &str, mut happened: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + PATIENCE;
    loop {
        if let Some(value) = happened() {
            return value;
        }
        assert!(Instant::now() < deadline, "{what} did not happen");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// A running `ftqueue cluster`; stopped when dropped.
struct Cluster {
    process: Child,
    output: BufReader<ChildStdout>,
    base_port: u16,
    /// What it printed when it served.
    introduction: String,
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // It may have ended already. Where it has not, it takes its directory with it when it is told to stop.
        if let Ok(None) = self.process.try_wait() {
            signal(&self.process, Signal::TERM);
            drop(self.process.wait());
        }
    }
}

impl Cluster {
    /// Starts a cluster on ports that nobody uses.
    fn start(replicas: u16, further: &[&str]) -> Self {
        Self::start_with(replicas, further, &[])
    }

    /// The same, with variables in its environment.
    fn start_with(replicas: u16, further: &[&str], variables: &[(&str, &str)]) -> Self {
        Self::start_by(&[], replicas, further, variables)
    }

    /// The same, as the argument of another command that becomes it.
    fn start_by(
        before: &[&str],
        replicas: u16,
        further: &[&str],
        variables: &[(&str, &str)],
    ) -> Self {
        // Below the ports that the system gives out, and elsewhere for each process and each try, so that no two tests
        // find the same ports free at the same time.
        static TRIES: AtomicU32 = AtomicU32::new(0);
        (0..20)
            .find_map(|_| {
                let this = TRIES.fetch_add(1, Ordering::Relaxed);
                let spread = (std::process::id() % 37 * 307 + this * 509) % 4_800;
                let base_port = 22_000 + u16::try_from(spread).unwrap();
                let (base, replicas) = (base_port.to_string(), replicas.to_string());
                let words = ["cluster", "--base-port", &base, "--replicas", &replicas];
                let mut command = under(before, ftqueue(&words).args(further));
                Self::start_at(base_port, command.envs(variables.iter().copied()))
            })
            .expect("no ports are free")
    }

    fn start_at(base_port: u16, command: &mut Command) -> Option<Self> {
        let command = command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut process = command.spawn().unwrap();
        let mut output = BufReader::new(process.stdout.take().unwrap());
        let mut introduction = String::new();
        while !introduction.contains("\nData and logs") || !introduction.ends_with("\n\n") {
            if output.read_line(&mut introduction).unwrap() == 0 {
                let (exit, _, why) = outcome(&process.wait_with_output().unwrap());
                assert_eq!(exit, 3, "{why}");
                assert!(why.contains("Is a cluster running already?"), "{why}");
                return None;
            }
        }
        Some(Self { process, output, base_port, introduction })
    }

    fn endpoint(&self, id: u16) -> String {
        format!("127.0.0.1:{}", self.base_port + 1 + id)
    }

    fn endpoints(&self, replicas: u16) -> String {
        (0..replicas).map(|id| self.endpoint(id)).collect::<Vec<_>>().join(",")
    }

    fn directory(&self) -> PathBuf {
        self.introduction.trim_end().lines().last().unwrap().trim().into()
    }

    /// The processes of its replicas.
    fn replicas(&self) -> Vec<Pid> {
        children(self.process.id())
    }

    /// Waits until it tells of something, and gives that line.
    fn until_told(&mut self, what: &str) -> String {
        loop {
            let mut line = String::new();
            assert_ne!(
                self.output.read_line(&mut line).unwrap(),
                0,
                "it ended before it told: {what}"
            );
            if line.contains(what) {
                return line;
            }
        }
    }

    /// Sends a signal, waits for the end, and gives the exit code, what was told and what was complained of.
    fn end(mut self, with: Signal) -> (i32, String, String) {
        signal(&self.process, with);
        self.end_of_output()
    }

    /// The same, without a signal.
    fn end_of_output(&mut self) -> (i32, String, String) {
        let status = self.process.wait().unwrap();
        let mut complaints = String::new();
        self.process.stderr.take().unwrap().read_to_string(&mut complaints).unwrap();
        let mut told = String::new();
        self.output.read_to_string(&mut told).unwrap();
        (status.code().unwrap_or(-1), told, complaints)
    }
}

/// The processes that a process has started.
fn children(id: u32) -> Vec<Pid> {
    let children = std::fs::read_to_string(format!("/proc/{id}/task/{id}/children")).unwrap();
    children.split_whitespace().map(|pid| Pid::from_raw(pid.parse().unwrap()).unwrap()).collect()
}

fn runs(pid: Pid) -> bool {
    // A zombie has ended; somebody else's business is to notice.
    std::fs::read_to_string(format!("/proc/{}/stat", pid.as_raw_nonzero()))
        .is_ok_and(|stat| !stat.rsplit_once(") ").unwrap().1.starts_with('Z'))
}

#[test]
fn version_names_the_commit() {
    let (exit, version, err) = run(&["--version"]);
    assert_eq!((exit, err.as_str()), (0, ""));
    let number = concat!("ftqueue ", env!("CARGO_PKG_VERSION"));
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    if !root.join(".git").exists() {
        assert_eq!(version, format!("{number}\n"));
        return;
    }
    let head = Command::new("git").arg("rev-parse").arg("HEAD").current_dir(root).output().unwrap();
    let commit = version.strip_prefix(number).and_then(|rest| rest.strip_prefix(" ("));
    let commit = commit.and_then(|rest| rest.get(..9)).expect(&version);
    assert!(String::from_utf8(head.stdout).unwrap().starts_with(commit), "{version}");
}

#[test]
fn help_is_no_failure_and_nonsense_is() {
    let commands = [
        "serve", "cluster", "create", "destroy", "id", "push", "pop", "top", "size", "shell",
        "health", "bench", "backup", "restore",
    ];
    for command in commands {
        let (exit, out, err) = run(&[command, "--help"]);
        assert_eq!((exit, err.as_str()), (0, ""), "{command}");
        assert!(out.contains(&format!("Usage: ftqueue {command}")), "{out}");
    }
    for nonsense in [
        &["frobnicate"][..],
        &[],
        &["pop"],
        &["pop", "x"],
        &["pop", "0"],
        &["push", "1"],
        &["create", "7", "--endpoints", "nowhere"],
        &["create", "7", "--timeout", "0s"],
        &["cluster", "--replicas", "2"],
        &["cluster", "--base-port", "65500"],
        &["bench", "--mix", "push=0"],
    ] {
        let (exit, out, err) = run(nonsense);
        assert_eq!((exit, out.as_str()), (2, ""), "{nonsense:?}: {err}");
        assert!(!err.is_empty(), "{nonsense:?}");
    }
}

#[test]
fn one_who_names_a_queue_by_a_word_learns_that_names_are_numbers() {
    for words in [&["push", "emails", "5"][..], &["create", "emails"], &["size", "emails"]] {
        let (exit, out, err) = run(words);
        assert_eq!((exit, out.as_str()), (2, ""));
        assert!(err.contains("queues are named by numbers here"), "{err}");
    }
}

#[test]
fn flags_may_be_environment_variables() {
    let output = ftqueue(&["create", "7"])
        .env("FTQUEUE_ENDPOINTS", "127.0.0.1:1")
        .env("FTQUEUE_TIMEOUT", "200ms")
        .env("FTQUEUE_JSON", "1")
        .output()
        .unwrap();
    let (exit, out, err) = outcome(&output);
    assert_eq!((exit, err.as_str()), (3, ""));
    let call: Value = serde_json::from_str(&out).unwrap();
    assert_eq!(call["endpoint"], "127.0.0.1:1");
    assert_eq!(call["error"]["reason"], "NOT_CONNECTED");
    assert_eq!(call["error"]["outcome"], "not_executed");
}

#[test]
fn a_misspelt_variable_is_told_by_every_command() {
    let warning =
        "FTQUEUE_ENDPONTS is not a setting and is ignored; did you mean FTQUEUE_ENDPOINTS?";
    for (words, exit) in [(&["size", "1", "--endpoints", "127.0.0.1:1"][..], 3), (&["push"], 2)] {
        let output = ftqueue(words).env("FTQUEUE_ENDPONTS", "a:1").output().unwrap();
        let (code, _, err) = outcome(&output);
        assert_eq!((code, err.matches(warning).count()), (exit, 1), "{err}");
    }
    let output = ftqueue(&["size", "--help"]).env("FTQUEUE_ENDPONTS", "a:1").output().unwrap();
    assert_eq!(outcome(&output).2, "");
}

#[test]
fn a_cluster_tells_of_a_misspelt_variable_once() {
    // An empty variable is not set: the replicas start without it.
    let variables = [("FTQUEUE_DURABILTY", "async"), ("FTQUEUE_DURABILITY", "")];
    let cluster = Cluster::start_with(3, &[], &variables);
    let logs: String = (0..3)
        .map(|id| cluster.directory().join(format!("replica-{id}.log")))
        .map(|log| std::fs::read_to_string(log).unwrap())
        .collect();
    assert!(logs.contains("replica starting"), "{logs}");
    assert!(!logs.contains("FTQUEUE_DURABILTY"), "{logs}");
    let (exit, _, complaints) = cluster.end(Signal::INT);
    assert_eq!((exit, complaints.matches("FTQUEUE_DURABILTY").count()), (0, 1), "{complaints}");
}

#[test]
fn a_cluster_serves_what_it_says_and_stops_when_told() {
    let cluster = Cluster::start(3, &[]);
    for id in 0..3 {
        let (exit, out, err) = run(&["health", "--endpoint", &cluster.endpoint(id)]);
        assert_eq!((exit, out.as_str(), err.as_str()), (0, "SERVING\n", ""));
    }

    let told = &cluster.introduction;
    assert!(told.lines().all(|line| line.chars().count() <= 80), "{told}");
    let lines = told.lines().skip_while(|line| !line.starts_with("Call ")).skip(1);
    let lines: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
    let &[send, work] = &lines[..] else { panic!("{told}") };
    let pasted = Command::new("sh").args(["-c", send]).stdin(Stdio::null()).output().unwrap();
    assert_eq!(outcome(&pasted), (0, "1\n".to_owned(), String::new()), "{told}");
    let mut worker = Command::new("sh");
    worker.args(["-c", &format!("exec {work}")]).stdin(Stdio::null()).stdout(Stdio::piped());
    let mut worker = worker.spawn().unwrap();
    let mut counted = String::new();
    BufReader::new(worker.stdout.take().unwrap()).read_line(&mut counted).unwrap();
    assert_eq!(counted.trim(), "6", "{told}");
    signal(&worker, Signal::INT);
    assert!(worker.wait().unwrap().success());

    let (directory, replicas) = (cluster.directory(), cluster.replicas());
    assert!(directory.join("replica-0.log").is_file());
    assert_eq!(replicas.len(), 3);
    let removed = format!("stopped all replicas; removed {}\n", directory.display());
    assert_eq!(cluster.end(Signal::INT), (0, removed, String::new()));
    assert!(!directory.exists(), "{} is still there", directory.display());
    assert!(!replicas.into_iter().any(runs));
}

#[test]
fn a_replica_that_ends_is_reported_and_started_again_and_the_rest_goes_on() {
    // Whoever kills one knows why; where it ends by itself there is something to look at.
    for (signal, what, code) in [
        (Signal::KILL, "replica 1 was killed", 0),
        (Signal::TERM, "replica 1 was stopped", 0),
        (Signal::ABORT, "replica 1 failed (signal: 6 (SIGABRT)", 1),
    ] {
        ends_and_is_started_again(signal, what, code);
    }
}

fn ends_and_is_started_again(signal: Signal, what: &str, code: i32) {
    let mut cluster = Cluster::start(3, &[]);
    let (directory, replicas) = (cluster.directory(), cluster.replicas());
    let line = cluster.introduction.lines().find(|line| line.contains("replica 1,")).unwrap();
    let (_, pid) = line.split_once("kill -9 ").unwrap();
    assert_eq!(pid, replicas[1].as_raw_nonzero().to_string());
    kill_process(replicas[1], signal).unwrap();
    let line = cluster.until_told(what);
    let (_, waited) = line.split_once("; 2 of 3 go on, and a call made then took ").expect(&line);
    assert!(waited.trim_end().strip_suffix(" ms").unwrap().parse::<u64>().is_ok(), "{line}");
    let line = cluster.until_told("replica 1 is back after ");
    let (_, pid) = line.trim_end().rsplit_once("process ").unwrap();
    assert_eq!(pid, cluster.replicas()[2].as_raw_nonzero().to_string(), "the youngest child");
    assert_eq!(run(&["health", "--endpoint", &cluster.endpoint(1)]).0, 0);
    assert!(runs(replicas[0]) && runs(replicas[2]));
    let (exit, told, complaints) = cluster.end(Signal::TERM);
    assert_eq!((exit, complaints.as_str()), (code, ""));
    assert_eq!(told.lines().count(), 1, "nothing else happened: {told}");
    assert_eq!(directory.is_dir(), code != 0, "the logs are kept if there is something in them");
    if code != 0 {
        std::fs::remove_dir_all(directory).unwrap();
    }
}

/// What a replica warns of is seen; what else it logs only when asked for.
#[test]
fn warnings_of_the_replicas_are_shown_and_all_they_log_on_demand() {
    for (further, served) in [(&[][..], false), (&["--log", "info"], true)] {
        let mut cluster = Cluster::start(3, further);
        let replicas = cluster.replicas();
        replicas[1..].iter().for_each(|pid| kill_process(*pid, Signal::KILL).unwrap());
        let warning = cluster.until_told("no longer serving calls");
        assert!(warning.starts_with("replica 0: "), "{warning}");
        cluster.until_told("is back after ");
        cluster.until_told("is back after ");
        let (exit, told, complaints) = cluster.end(Signal::TERM);
        assert_eq!((exit, complaints.as_str()), (0, ""));
        assert_eq!(told.contains(" INFO "), served, "{told}");
    }
}

#[test]
fn each_replica_serves_metrics_on_a_port_of_its_own() {
    let ports = || 27_000 + u16::try_from(std::process::id() % 900).unwrap()..28_000;
    let free = |port: &u16| (0..3).all(|id| TcpListener::bind(("127.0.0.1", port + id)).is_ok());
    let first = ports().find(free).unwrap();
    let cluster = Cluster::start(3, &["--metrics", &format!("127.0.0.1:{first}")]);
    let told = format!("http://127.0.0.1:{first}/metrics, and so on up to port {}\n", first + 2);
    assert!(cluster.introduction.contains(&told), "{}", cluster.introduction);
    for id in 0..3 {
        let mut stream = TcpStream::connect(("127.0.0.1", first + id)).unwrap();
        write!(stream, "GET /metrics HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n").unwrap();
        let mut page = String::new();
        stream.read_to_string(&mut page).unwrap();
        assert!(page.contains("\nftqueue_serving 1\n"), "{page}");
    }
    assert_eq!(cluster.end(Signal::TERM).0, 0);
}

#[test]
fn a_cluster_stops_in_order_when_its_terminal_is_closed() {
    // The shell and the kernel each send a SIGHUP then. systemd ends a session with SIGTERM and SIGHUP.
    for also in [Signal::HUP, Signal::TERM] {
        let mut cluster = Cluster::start_with(3, &[], &[("FTQUEUE_DURABILITY", "async")]);
        let logs = (0..3).map(|id| cluster.directory().join(format!("replica-{id}.log")));
        // They outlive the directory.
        let logs: Vec<_> = logs.map(|log| std::fs::File::open(log).unwrap()).collect();
        signal(&cluster.process, also);
        wait_for("its end", || {
            signal(&cluster.process, Signal::HUP);
            cluster.process.try_wait().unwrap()
        });
        let (exit, told, complaints) = cluster.end_of_output();
        assert_eq!((exit, complaints.as_str()), (0, ""), "after {also:?}");
        assert!(told.starts_with("stopped all replicas; removed "), "{told}");
        for mut log in logs {
            let mut text = String::new();
            log.read_to_string(&mut text).unwrap();
            assert!(text.contains("replica stopped"), "after {also:?}: {text}");
        }
    }
}

#[test]
fn a_cluster_that_nohup_started_outlives_its_terminal() {
    let mut cluster = Cluster::start_by(&["nohup"], 1, &[], &[]);
    signal(&cluster.process, Signal::HUP);
    // Signals are heard in any order: this one alone would prove nothing.
    std::thread::sleep(Duration::from_millis(300));
    assert!(cluster.process.try_wait().unwrap().is_none());
    assert_eq!(run(&["health", "--endpoint", &cluster.endpoint(0)]).0, 0);
    assert_eq!(cluster.end(Signal::TERM).0, 0);
}

/// A process namespace of its own, whose process 1 is the command: what the words before a command must be.
const AS_PROCESS_ONE: [&str; 5] = ["unshare", "--pid", "--fork", "--kill-child", "--"];

#[test]
fn process_one_of_a_container_is_ended_by_signals() {
    let [unshare, arguments @ ..] = AS_PROCESS_ONE;
    let allowed = Command::new(unshare).args(arguments).arg("true").output();
    if !allowed.is_ok_and(|output| output.status.success()) {
        println!("SKIPPED: no process namespace can be made here");
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let pipe = directory.path().join("pipe");
    let made = Command::new("mkfifo").arg(&pipe).status().unwrap();
    assert!(made.success());
    let pipe_name = pipe.to_str().unwrap();
    let data = directory.path().join("data");
    let data = data.to_str().unwrap();
    // Each waits in vain for what is in the pipe.
    for words in [
        &["check-history", pipe_name][..],
        &["restore", pipe_name, "--id", "0", "--data", data, "--cluster-name", "new"],
        &[
            "serve",
            "--id",
            "0",
            "--cluster",
            "0=127.0.0.1:1",
            "--listen",
            "127.0.0.1:1",
            "--data",
            data,
            "--cluster-key-file",
            pipe_name,
        ],
    ] {
        for with in [Signal::INT, Signal::TERM] {
            let mut command = under(&AS_PROCESS_ONE, &ftqueue(words));
            let mut process = command.stderr(Stdio::null()).spawn().unwrap();
            let _writer = wait_for("a reader of the pipe", || {
                let nonblocking = rustix::fs::OFlags::NONBLOCK.bits().cast_signed();
                std::fs::File::options().write(true).custom_flags(nonblocking).open(&pipe).ok()
            });
            kill_process(children(process.id())[0], with).unwrap();
            let status = wait_for("its end", || process.try_wait().unwrap());
            assert_eq!(status.code(), Some(128 + with.as_raw()), "{words:?}");
        }
    }
    // And one that waits for the network, and has a runtime.
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = listener.local_addr().unwrap().to_string();
    let words = ["health", "--endpoint", &endpoint, "--timeout", "1h"];
    let mut process = under(&AS_PROCESS_ONE, &ftqueue(&words)).spawn().unwrap();
    let _connection = listener.accept().unwrap();
    kill_process(children(process.id())[0], Signal::TERM).unwrap();
    let status = wait_for("its end", || process.try_wait().unwrap());
    assert_eq!(status.code(), Some(128 + Signal::TERM.as_raw()));
}

#[test]
fn a_cluster_that_cannot_have_its_directory_says_so() {
    let data = tempfile::tempdir().unwrap();
    std::fs::write(data.path().join("replica-0"), "in the way").unwrap();
    let (exit, out, err) =
        run(&["cluster", "--base-port", "29000", "--data", data.path().to_str().unwrap()]);
    assert_eq!((exit, out.as_str()), (3, ""));
    assert!(err.contains("replica-0: File exists"), "{err}");
}

#[test]
fn no_replica_outlives_its_cluster() {
    let data = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(1, &["--data", data.path().to_str().unwrap()]);
    let replicas = cluster.replicas();
    cluster.process.kill().unwrap();
    cluster.process.wait().unwrap();
    wait_for("the end of the replica", || (!replicas.iter().copied().any(runs)).then_some(()));
    assert!(data.path().join("replica-0.log").is_file());
    assert!(data.path().join("replica-0").is_dir());
}

#[test]
fn a_port_that_is_taken_is_named() {
    // Which ports, and that each is looked at, is tested with the layout.
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let base_port = (port - 1).to_string();
    let (exit, out, err) = run(&["cluster", "--replicas", "1", "--base-port", &base_port]);
    assert_eq!((exit, out.as_str()), (3, ""));
    assert!(err.contains(&format!("TCP 127.0.0.1:{port} for gRPC")), "{err}");
}

#[test]
fn the_shell_reads_a_pipe() {
    let cluster = Cluster::start(1, &[]);
    let script = "create -7\npush 1 5\nsize 1\n";
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), script).unwrap();
    let output = ftqueue(&["shell", "--endpoints", &cluster.endpoint(0)])
        .stdin(std::fs::File::open(file.path()).unwrap())
        .output()
        .unwrap();
    let (exit, out, err) = outcome(&output);
    assert_eq!((exit, err.as_str()), (0, ""));
    let from = cluster.endpoint(0);
    let expected: String = ["1", "ok", "1"]
        .iter()
        .enumerate()
        .map(|(before, answer)| format!("{answer}  (sequence {}, from {from})\n", before + 1))
        .collect();
    assert_eq!(out, expected);
}

#[test]
fn examples_use_the_queue_that_they_make() {
    let cluster = Cluster::start(1, &[]);
    // So that the example's queue is not number 1.
    assert_eq!(run(&["create", "6", "--endpoints", &cluster.endpoint(0)]).1, "1\n");
    for help in [&["--help"][..], &["shell", "--help"]] {
        let text = run(help).1;
        // What follows a line's words explains them.
        let lines = text.lines().skip_while(|line| !line.contains("$(ftqueue create 7)")).take(3);
        let lines: Vec<_> = lines.map(|line| line.trim().split("   ").next().unwrap()).collect();
        assert!(!lines.is_empty(), "{text}");
        let folder = Path::new(PROGRAM).parent().unwrap().display();
        let script = format!("PATH='{folder}':$PATH\n{}", lines.join("\n"));
        let mut shell = under(&["sh", "-c", &script], &ftqueue(&[]));
        let output = shell.env("FTQUEUE_ENDPOINTS", cluster.endpoint(0)).output().unwrap();
        let (exit, out, err) = outcome(&output);
        assert_eq!((exit, err.as_str()), (0, ""), "{script}");
        assert!(out.lines().last().unwrap().starts_with("17"), "{script}: {out}");
        // The next example begins with an empty queue.
        let (_, id, _) = run(&["id", "7", "--endpoints", &cluster.endpoint(0)]);
        assert_eq!(run(&["destroy", id.trim(), "--endpoints", &cluster.endpoint(0)]).0, 0);
    }
}

#[test]
fn a_push_of_unknown_outcome_is_repeated_by_the_line_that_is_printed() {
    let cluster = Cluster::start(1, &[]);
    let (endpoint, replica) = (cluster.endpoint(0), cluster.replicas()[0]);
    assert_eq!(run(&["create", "7", "--endpoints", &endpoint]).0, 0);
    kill_process(replica, Signal::STOP).unwrap();
    let push = ["push", "1", "5", "-6", "--endpoints", &endpoint, "--timeout", "300ms"];
    let (exit, out, err) = run(&push);
    kill_process(replica, Signal::CONT).unwrap();
    assert_eq!((exit, out.as_str()), (5, ""), "{err}");
    let line = err.lines().last().and_then(|line| line.trim().strip_prefix("repeat ")).unwrap();
    let pasted = Command::new("sh").args(["-c", line]).stdin(Stdio::null()).output().unwrap();
    let (exit, out, err) = outcome(&pasted);
    assert_eq!((exit, out.as_str()), (0, "ok\n"), "{line}: {err}");
    assert_eq!(run(&["pop", "1", "--endpoints", &endpoint]).1, "5\n");
}

/// Reads until a call has begun: HTTP/2's preface, then frames, one of which has headers.
fn until_call(mut connection: &TcpStream) {
    connection.read_exact(&mut [0; 24]).unwrap();
    let mut head = [0; 9];
    while head[3] != 1 {
        connection.read_exact(&mut head).unwrap();
        let length = u32::from_be_bytes([0, head[0], head[1], head[2]]);
        connection.read_exact(&mut vec![0; length as usize]).unwrap();
    }
}

/// A call to one who takes it and never answers, by a command with this input; then a signal: how the command ends.
fn interrupted(words: &[&str], input: &str, with: Signal) -> (i32, String, String) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let endpoint = listener.local_addr().unwrap().to_string();
    let further = ["--endpoints", &endpoint, "--timeout", "1h"];
    let mut command = ftqueue(&[words, &further].concat());
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut process = command.spawn().unwrap();
    process.stdin.as_ref().unwrap().write_all(input.as_bytes()).unwrap();
    let connection = wait_for("a connection", || listener.accept().ok()).0;
    connection.set_nonblocking(false).unwrap();
    until_call(&connection);
    signal(&process, with);
    wait_for("its end", || process.try_wait().unwrap());
    outcome(&process.wait_with_output().unwrap())
}

#[test]
fn a_call_that_is_interrupted_says_how_it_is_repeated() {
    for with in [Signal::INT, Signal::TERM] {
        let (exit, out, err) = interrupted(&["push", "1", "5", "-6"], "", with);
        assert_eq!((exit, out.as_str()), (5, ""), "{err}");
        assert!(err.contains("  outcome  unknown: a try may have been executed"), "{err}");
        assert!(err.contains(" push 1 5 -6 --client "), "{err}");

        let (exit, out, err) = interrupted(&["pop", "1", "--json"], "", with);
        assert_eq!((exit, err.as_str()), (5, ""));
        let call: Value = serde_json::from_str(&out).unwrap();
        assert_eq!(call["error"]["reason"], "INTERRUPTED");
        assert_eq!(call["request"]["number"], 1);

        // What comes after it is not read.
        let (exit, out, err) = interrupted(&["shell"], "push 1 5\nnonsense\n", with);
        assert_eq!((exit, out.as_str()), (5, ""), "{err}");
        assert!(err.contains("  repeat   push 1 5 --client "), "{err}");
        assert!(!err.contains("nonsense"), "{err}");
    }
}

#[test]
fn a_shell_that_waits_for_a_line_is_ended_by_a_signal() {
    for with in [Signal::INT, Signal::TERM] {
        let mut shell = ftqueue(&["shell"]);
        let mut shell = shell.stdin(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        shell.stdin.as_ref().unwrap().write_all(b"nonsense\n").unwrap();
        let mut complaint = [0];
        shell.stderr.as_mut().unwrap().read_exact(&mut complaint).unwrap();
        signal(&shell, with);
        let status = wait_for("its end", || shell.try_wait().unwrap());
        assert_eq!(status.code(), Some(128 + with.as_raw()));
    }
}

fn bench(cluster: &Cluster, history: &Path, further: &[&str]) -> Command {
    let mut command = ftqueue(&["bench", "--endpoints", &cluster.endpoints(3)]);
    command.args(["--clients", "6", "--json", "--history"]).arg(history).args(further);
    command
}

/// The run's report and the number of lines in its history.
fn bench_result(output: &Output, history: &Path) -> (Value, usize) {
    let (exit, out, err) = outcome(output);
    assert_eq!((exit, err.as_str()), (0, ""));
    (serde_json::from_str(&out).unwrap(), std::fs::read_to_string(history).unwrap().lines().count())
}

/// The result of the first run that did enough. Each run is twice as long as the one before.
fn bench_until(
    cluster: &Cluster,
    history: &Path,
    further: &[&str],
    enough: impl Fn(&Value, usize) -> bool,
) -> (Value, usize) {
    let mut runs = (0..9).map(|doubled| {
        let mut bench = bench(cluster, history, further);
        bench.args(["--duration", &format!("{}ms", 300 << doubled)]);
        bench_result(&bench.output().unwrap(), history)
    });
    runs.find(|(report, lines)| enough(report, *lines)).expect("calls are answered")
}

#[test]
fn bench_prints_one_object_and_its_ratio_to_a_bare_echo() {
    let cluster = Cluster::start(3, &[]);
    let directory = tempfile::tempdir().unwrap();
    let history = directory.path().join("history.jsonl");
    let further = ["--echo", "--warmup", "100ms", "--mix", "push=2,top=1"];
    let (report, lines) = bench_until(&cluster, &history, &further, |report, _| {
        [report, &report["echo"]].iter().all(|run| run["ops_per_second"].as_f64() > Some(0.0))
    });
    for field in
        ["ops_per_second", "p50_us", "p90_us", "p99_us", "p999_us", "max_us", "ratio_to_echo"]
    {
        assert!(report[field].as_f64().unwrap() > 0.0, "{field} of {report}");
    }
    assert!(report["echo"]["ops_per_second"].as_f64().unwrap() > 0.0, "{report}");
    assert_eq!(report["errors"], serde_json::json!({}));
    assert_eq!(report["settings"]["mix"], serde_json::json!({"push": 2, "top": 1}));
    assert_eq!(report["settings"]["clients"], 6);
    assert_eq!(report["history"]["complete"], true);
    assert_eq!(report["history"]["calls"], lines);
}

#[test]
fn a_history_is_right_until_it_is_changed() {
    let cluster = Cluster::start(3, &[]);
    let directory = tempfile::tempdir().unwrap();
    let history = directory.path().join("history.jsonl");
    let (report, lines) = bench_until(&cluster, &history, &[], |_, lines| lines > 500);
    assert_eq!(report["errors"], serde_json::json!({}));
    let check = |history: &Path| {
        let output = ftqueue(&["check-history", "--json"]).arg(history).output().unwrap();
        let (exit, out, err) = outcome(&output);
        assert_eq!(err, "");
        (exit, serde_json::from_str::<Value>(&out).unwrap())
    };
    let (exit, verdict) = check(&history);
    assert_eq!((exit, verdict["calls"].as_u64()), (0, Some(lines as u64)), "{verdict}");

    // Two pops of one queue that got each other's item.
    let text = std::fs::read_to_string(&history).unwrap();
    let mut calls: Vec<Value> =
        text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let got = |call: &Value| call["op"] == "pop" && call["result"]["item"].is_number();
    let first = calls.iter().position(got).unwrap();
    let same = |call: &Value| call["arguments"] == calls[first]["arguments"] && got(call);
    let second = calls.iter().rposition(same).unwrap();
    assert_ne!(first, second);
    let item = calls[first]["result"].clone();
    calls[first]["result"] = calls[second]["result"].clone();
    calls[second]["result"] = item;
    let changed: String = calls.iter().map(|call| format!("{call}\n")).collect();
    std::fs::write(&history, changed).unwrap();
    let (exit, verdict) = check(&history);
    assert_eq!(exit, 1, "{verdict}");
    assert!(
        verdict["checks"].as_array().unwrap().iter().all(|check| {
            ["lost", "duplicated", "unexpected", "reordered", "stale"]
                .iter()
                .any(|class| check[class].as_u64().unwrap() > 0)
        }),
        "{verdict}"
    );

    // No calls prove nothing.
    std::fs::write(&history, "").unwrap();
    let (exit, _, err) = outcome(&ftqueue(&["check-history"]).arg(&history).output().unwrap());
    assert_eq!(exit, 2);
    assert!(err.contains("no calls"), "{err}");

    // A line that is none.
    std::fs::write(&history, format!("{text}pop\n")).unwrap();
    let output = ftqueue(&["check-history"]).arg(&history).output().unwrap();
    let (exit, _, err) = outcome(&output);
    assert_eq!(exit, 2);
    assert!(err.contains(&format!("line {}: ", lines + 1)), "{err}");
}

#[test]
fn a_history_can_go_through_a_pipe() {
    let cluster = Cluster::start(1, &[]);
    let words = ["--endpoints", &cluster.endpoint(0), "--duration", "200ms", "--history", "-"];
    let mut bench = ftqueue(&[&["bench", "--json"], &words[..]].concat());
    let mut bench = bench.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let check = ftqueue(&["check-history", "--json", "-"])
        .stdin(bench.stdout.take().unwrap())
        .output()
        .unwrap();
    let (exit, _, report) = outcome(&bench.wait_with_output().unwrap());
    assert_eq!(exit, 0, "{report}");
    let report: Value = serde_json::from_str(&report).unwrap();
    let (exit, verdict, err) = outcome(&check);
    assert_eq!(exit, 0, "{err}");
    let verdict: Value = serde_json::from_str(&verdict).unwrap();
    assert_eq!(verdict["calls"], report["history"]["calls"]);
}

#[test]
fn bench_that_is_interrupted_still_reports_and_its_history_is_complete() {
    let cluster = Cluster::start(3, &[]);
    let directory = tempfile::tempdir().unwrap();
    let history = directory.path().join("history.jsonl");
    let mut command = bench(&cluster, &history, &["--duration", "1h", "--echo"]);
    let process = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    // What comes first makes the queues to work on.
    let pushes = || std::fs::read_to_string(&history).is_ok_and(|text| text.contains(r#""push""#));
    wait_for("a push in the history", || pushes().then_some(()));
    signal(&process, Signal::INT);
    let output = process.wait_with_output().unwrap();
    let (report, lines) = bench_result(&output, &history);
    assert_eq!(report["interrupted"], true);
    assert_eq!(
        report["history"],
        serde_json::json!({"file": history, "calls": lines, "complete": true})
    );
}
