//! Long commands show a bar on a terminal, and nothing of it elsewhere.

use std::process::{Command, Stdio};

use super::{DevCluster, PROGRAM, outcome, run};

/// What a terminal shows of a command that succeeds.
pub(super) fn on_a_terminal(words: &str) -> String {
    let mut script = Command::new("script");
    script.args(["--quiet", "--return", "--command", &format!("{PROGRAM} {words}"), "/dev/null"]);
    script.env("TERM", "xterm").env_remove("NO_COLOR").stdin(Stdio::null());
    let (exit, shown, _) = outcome(&script.output().unwrap());
    assert_eq!(exit, 0, "{shown}");
    shown
}

#[test]
fn backups_and_restores_show_bars_only_to_people() {
    let cluster = DevCluster::start(1, &[]);
    let endpoint = cluster.endpoint(0);
    assert_eq!(run(&["send", "mail", &"x".repeat(20_000), "--endpoints", &endpoint]).0, 0);
    let directory = tempfile::tempdir().unwrap();
    let path = |name| directory.path().join(name).display().to_string();
    let (file, data) = (path("backup"), path("data"));
    for (words, bars) in [
        (format!("backup {file} --force --endpoint {endpoint}"), &["writing [", "checking ["][..]),
        (format!("inspect {file}"), &["checking ["]),
        (format!("restore {file} --id 0 --data {data} --cluster-name new"), &["restoring ["]),
    ] {
        let remove_data = || std::fs::remove_dir_all(&data).unwrap_or_default();
        let shown = on_a_terminal(&words);
        assert!(bars.iter().all(|bar| shown.contains(bar)), "{shown:?}");
        remove_data();
        let shown = on_a_terminal(&format!("{words} --json"));
        assert!(shown.starts_with('{') && shown.lines().count() == 1, "{shown:?}");
        remove_data();
        let (exit, _, complaints) = run(&words.split(' ').collect::<Vec<_>>());
        assert_eq!((exit, complaints.as_str()), (0, ""));
    }
}
