//! `send --lines`: imports that are repeated, and files as people save them.

use std::io::{Seek as _, Write as _};
use std::ops::RangeInclusive;

use super::*;

const NAMED: [&str; 4] = ["--client", "import", "--number", "1"];

/// Sends a file to `q`: exit code and standard error.
fn import(cluster: &Cluster, content: impl AsRef<[u8]>, flags: &[&str]) -> (i32, String) {
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(content.as_ref()).unwrap();
    file.rewind().unwrap();
    let sent =
        command(cluster, &["send", "q", "--lines"]).args(flags).stdin(file).output().unwrap();
    (sent.status.code().unwrap(), String::from_utf8(sent.stderr).unwrap())
}

fn seq(lines: RangeInclusive<usize>) -> String {
    lines.map(|line| format!("{line}\n")).collect()
}

/// The bodies of `q`, each with a line end.
fn bodies(cluster: &Cluster) -> String {
    peek(cluster).iter().map(|item| format!("{}\n", item["body"].as_str().unwrap())).collect()
}

#[tokio::test]
async fn a_named_import_continues_where_it_ended() {
    let cluster = with_items(0).await;
    assert_eq!(import(&cluster, seq(1..=3_300), &NAMED).0, 0);
    // Input that ends within a batch is what a pipe gives whose writer dies.
    for (before, lines) in
        [(3_300, 3_300), (3_300, 3_490), (3_490, 3_495), (3_495, 3_700), (3_700, 3_700)]
    {
        let (exit, said) = import(&cluster, seq(1..=lines), &NAMED);
        assert!(exit == 0 && said.contains(&format!("duplicate: {before} jobs")), "{said}");
    }
    for (other, reason) in [(seq(2..=4_000), "REQUEST_REUSED"), (seq(2..=50), "REQUEST_FORGOTTEN")]
    {
        let (exit, said) = import(&cluster, other, &NAMED);
        assert!(exit == 1 && said.contains(reason) && !said.contains("jobs sent"), "{said}");
    }
    assert!(bodies(&cluster) == seq(1..=3_700));
}

#[tokio::test]
async fn a_named_push_of_many_integers_continues_too() {
    let cluster = with_items(0).await;
    for (items, flags, exit) in [(40, &[][..], 0), (45, &[], 0), (50, &["--json"], 0), (3, &[], 1)]
    {
        let mut push = command(&cluster, &["push", "1"]);
        let pushed = push.args(seq(1..=items).lines()).args(NAMED).args(flags).output().unwrap();
        assert_eq!(pushed.status.code(), Some(exit), "{pushed:?}");
    }
    assert_eq!(bodies(&cluster), seq(1..=50));
}

#[tokio::test]
async fn a_named_send_says_that_it_holds_lines_back_and_can_be_interrupted() {
    let cluster = with_items(0).await;
    let mut send = command(&cluster, &["send", "q", "--lines"]);
    send.args(NAMED).stdin(Stdio::piped());
    let send = Running::start(send);
    send.child.stdin.as_ref().unwrap().write_all(seq(1..=150).as_bytes()).unwrap();
    send.says("1");
    send.complains("lines are held back");
    assert_eq!(send.end(Signal::INT), Some(1));
    assert_eq!(import(&cluster, seq(1..=250), &NAMED).0, 0);
    assert_eq!(bodies(&cluster), seq(1..=250));
}

#[tokio::test]
async fn a_file_from_windows_gives_the_clean_items() {
    let cluster = with_items(0).await;
    let file = "\u{feff}a.jpg\r\nb.jpg\r\n\r\n";
    let (exit, said) = import(&cluster, file, &[]);
    assert_eq!(bodies(&cluster), "a.jpg\nb.jpg\n\n");
    assert!(
        exit == 0 && said.contains("line 3 is empty") && said.contains("--skip-empty"),
        "{said}"
    );
    assert_eq!(import(&cluster, file, &["--skip-empty"]), (0, String::new()));
    assert!(import(&cluster, "c.jpg \r\n", &[]).1.contains("line 1 ends with a space"));
    assert_eq!(bodies(&cluster), "a.jpg\nb.jpg\n\na.jpg\nb.jpg\nc.jpg \n");
}

#[tokio::test]
async fn utf_16_with_its_mark_is_sent_as_utf_8() {
    let cluster = with_items(0).await;
    for bytes in [u16::to_le_bytes, u16::to_be_bytes] {
        let file = Vec::from_iter("\u{feff}ü\r\n上😀\r\n".encode_utf16().flat_map(bytes));
        assert_eq!(import(&cluster, &file, &[]), (0, String::new()));
    }
    assert_eq!(bodies(&cluster), "ü\n上😀\n".repeat(2));
}

#[tokio::test]
async fn a_unicode_line_end_is_content_in_the_last_line_too() {
    let cluster = with_items(0).await;
    assert_eq!(import(&cluster, "a\nb\u{2028}c", &[]), (0, String::new()));
    assert_eq!(bodies(&cluster), "a\nb\u{2028}c\n");
}

#[tokio::test]
async fn other_encodings_and_line_ends_are_refused_before_anything_is_sent() {
    let cluster = with_items(0).await;
    let late = [seq(1..=500).as_bytes(), b"caf\xe9\n"].concat();
    for (file, cause) in [
        (&b"\xff\xfea\0\n\0\x3d\xd8\n\0"[..], "line 2 is not UTF-8, nor UTF-16"),
        (b"\xff\xfe\0\0a\0\0\0", "line 1 has a zero byte, as UTF-32"),
        (b"a\0\n\0", "zero byte"),
        (b"a\rb\r", "carriage return"),
        ("a\u{2028}b".as_bytes(), "Unicode line ends"),
        (&late, "line 501 is not UTF-8"),
    ] {
        let (exit, said) = import(&cluster, file, &[]);
        assert!(exit == 2 && said.contains(cause) && said.contains("--raw"), "{cause}: {said}");
    }
    assert_eq!(import(&cluster, "\u{feff}a\r\0b\r\n", &["--raw"]).0, 0);
    assert_eq!(bodies(&cluster), "\u{feff}a\r\0b\n");
}
