//! `ftqueue completions` and `ftqueue manual`.

use std::fs;
use std::process::Command;

use crate::tool::run;

#[test]
fn bash_completes_the_commands_that_the_help_has() {
    let script = run(&["completions", "bash"]).out;
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("script");
    fs::write(&file, script).unwrap();
    let ask = r#"source "$0"; COMP_WORDS=(ftqueue e) COMP_CWORD=1; _ftqueue ftqueue e ftqueue; echo "${COMPREPLY[@]}""#;
    let output = Command::new("bash").args(["-c", ask]).arg(file).output().unwrap();
    // Not the hidden `echo-server`.
    assert_eq!(String::from_utf8_lossy(&output.stdout), "events export\n", "{output:?}");
}

#[test]
fn a_page_has_the_options_and_an_example_on_each_line() {
    let directory = tempfile::tempdir().unwrap();
    let folder = directory.path().join("man1");
    assert_eq!(run(&["manual", folder.to_str().unwrap()]).exit, 0);
    let page = fs::read_to_string(folder.join("ftqueue-backup.1")).unwrap();
    for part in [r"\-\-keep", "FTQUEUE_TIMEOUT", ".nf\n  ftqueue backup monday.backup\n.fi"] {
        assert!(page.contains(part), "no {part} in:\n{page}");
    }
    assert!(folder.join("ftqueue.1").exists() && !folder.join("ftqueue-echo-server.1").exists());
}
