//! `ftqueue token --add-to`.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::process::{Command, Stdio};

use serde_json::json;

use super::site::Site;
use crate::support::process::{ftqueue, outcome, under};
use crate::tool::{run, words};

fn adding(site: &Site, line: &str) -> Command {
    ftqueue(&[&["token", "--add-to", &site.path("callers.toml")], &words(line)[..]].concat())
}

fn add(site: &Site, line: &str) -> (i32, String, String) {
    outcome(&adding(site, line).output().unwrap())
}

#[tokio::test]
async fn an_added_caller_has_the_rights_of_its_flags() {
    let site = Site::new();
    site.append("callers.toml", "# no line break follows");
    let inode = || fs::metadata(site.path("callers.toml")).unwrap().ino();
    let (before, odd) = (inode(), "\"\\\n\x7f日");
    let flags =
        "--push mail* --push 7 --work w --read r --monitor f --manage m --publish p --subscribe";
    let (exit, token, err) = add(&site, &format!("shop {flags} {odd}"));
    assert_eq!((exit, err.as_str(), inode()), (0, "", before));
    let pair = add(&site, &format!("sqs --admin --sqs --sqs-key-file {}", site.path("sqs.key"))).1;

    let listed = run(&["callers", &site.path("callers.toml"), "--json"]).object();
    let shop = json!({
        "name": "shop", "tokens": 1, "certificates": [], "access_keys": [], "admin": false, "backup": false, "reflection": true,
        "push": ["7", "mail*"], "work": ["w"], "read": ["r"], "monitor": ["f"], "manage": ["m"], "signal": [], "publish": ["p"], "subscribe": [odd],
    });
    assert_eq!(listed["callers"][1], shop);
    let sqs = &listed["callers"][2];
    assert!(sqs["admin"] == true && pair.contains(sqs["access_keys"][0].as_str().unwrap()));

    site.write("shop.token", &token);
    let cluster = site.start(1, &[]).await;
    assert_eq!(site.run(&cluster, "shop", &["send", "mail", "job"]).exit, 0);
}

#[test]
fn a_refusal_changes_nothing_and_prints_no_token() {
    let site = Site::new();
    let good = site.read("callers.toml");
    for (text, line, why) in [
        (&good, "admin", "already has the caller admin"),
        (&good, "a.b", "a caller's name"),
        (&good, "shop --push a*b", "only at the end"),
        (&good, "shop --sqs --sqs-key-file missing", "missing cannot be read"),
        (&format!("error: oops\n{good}"), "shop", "line 1"),
        (&"#".repeat(4 << 20), "shop", "more than 4 MiB"),
    ] {
        site.write("callers.toml", text);
        let (exit, out, err) = add(&site, line);
        assert!(exit == 2 && out.is_empty() && err.contains(why), "{line}: {exit} {err}");
        assert!(site.read("callers.toml") == *text, "{line}");
    }
    fs::remove_file(site.path("callers.toml")).unwrap();
    assert!(add(&site, "shop").2.contains("there is no callers file"));
}

#[test]
fn a_failed_write_changes_nothing() {
    let site = Site::new();
    let before = site.read("callers.toml");
    let command = adding(&site, "shop");
    let half_a_section = format!("trap '' XFSZ; prlimit --fsize={} \"$@\"", before.len() + 20);
    for script in ["\"$@\" > /dev/full", &half_a_section] {
        let (exit, _, err) =
            outcome(&under(&["sh", "-c", script, "sh"], &command).output().unwrap());
        assert!(exit == 3 && err.contains("the caller was not added"), "{script}: {exit} {err}");
        assert_eq!(site.read("callers.toml"), before);
    }
}

#[test]
fn of_commands_that_add_one_name_at_once_one_succeeds() {
    let site = Site::new();
    // A long file takes long to check, so the commands overlap.
    site.append("callers.toml", &"#\n".repeat(50_000));
    let start = |()| adding(&site, "shop").stdout(Stdio::null()).stderr(Stdio::null()).spawn();
    let mut exits = [(); 4].map(start).map(|child| child.unwrap().wait().unwrap().code().unwrap());
    exits.sort_unstable();
    assert_eq!(exits, [0, 2, 2, 2]);
}
