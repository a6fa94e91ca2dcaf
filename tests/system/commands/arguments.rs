//! Help, version, wrong arguments and environment variables.

use std::path::Path;
use std::process::Command;

use rustix::process::Signal;
use serde_json::Value;

use super::{DevCluster, ftqueue, outcome, run};

#[test]
fn the_version_of_a_release_build_names_the_commit() {
    let (exit, version, err) = run(&["--version"]);
    assert_eq!((exit, err.as_str()), (0, ""));
    let number = concat!("ftqueue ", env!("CARGO_PKG_VERSION"));
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let is_named = !cfg!(debug_assertions) || option_env!("FTQ_NAME_COMMIT") == Some("1");
    if !is_named || !root.join(".git").exists() {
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
        &["bench", "--rate", "100"],
        &["bench", "--rate", "100", "--clients", "3"],
        &["bench", "--jobs", "--echo"],
        &["bench", "--jobs", "--size", "7B"],
        &["bench", "--jobs", "--size", "20kB", "--batch", "100"],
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
    let cluster = DevCluster::start_with(3, &[], &variables);
    let logs: String = (0..3)
        .map(|id| cluster.directory().join(format!("replica-{id}.log")))
        .map(|log| std::fs::read_to_string(log).unwrap())
        .collect();
    assert!(logs.contains("replica starting"), "{logs}");
    assert!(!logs.contains("FTQUEUE_DURABILTY"), "{logs}");
    let (exit, _, complaints) = cluster.end(Signal::INT);
    assert_eq!((exit, complaints.matches("FTQUEUE_DURABILTY").count()), (0, 1), "{complaints}");
}
