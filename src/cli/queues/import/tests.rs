use std::io::{self, Read};
use std::time::{Duration, UNIX_EPOCH};

use serde_json::json;

use super::entry::{Entry, Skip};
use super::objects::BadLine;
use super::{checkpoint, input};
use crate::test_tools::Random;

fn read(file: impl Read) -> Result<Vec<Entry>, BadLine> {
    let mut entries = Vec::new();
    input::read(file, |entry| {
        entries.push(entry);
        true
    })?;
    Ok(entries)
}

fn one(json: &str) -> Entry {
    read(json.as_bytes()).unwrap().remove(0)
}

/// A file, with the first line, the body and the hash of each job.
fn any_file(random: &mut Random) -> (Vec<u8>, Vec<(u64, String, u64)>) {
    let (count, encoding, is_array) = (random.index(5), random.index(3), random.index(3) == 0);
    let mut any = |of: &[&'static str]| of[random.index(of.len())];
    let mark = if encoding == 0 { any(&["", "\u{feff}"]) } else { "\u{feff}" };
    let (mut text, mut jobs) = (mark.to_owned(), Vec::new());
    text += if is_array { "[" } else { "" };
    for _ in 0..count {
        let body = [(); 4]
            .map(|()| any(&["a", " ", "\"", "\\", "{", "}", "\n", "\0", "ü", "😀", "\u{feff}"]))
            .concat();
        let job = json!({ "body": body, "headers": { "a": body, "b": 1 }, "key": null });
        jobs.push((1 + text.matches('\n').count() as u64, body, one(&job.to_string()).hash));
        text += &match any(&["", "\n", "\r\n"]) {
            "" => job.to_string(),
            end => format!("{job:#}").replace('\n', end),
        };
        text += if is_array { ",\n" } else { any(&["", "\n", "\r\n", "\n \n", "\n\u{feff}"]) };
    }
    text += if is_array { "]" } else { any(&["", "\x1a"]) };
    let file = match encoding {
        0 => text.into_bytes(),
        1 => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        _ => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    };
    (file, jobs)
}

#[test]
fn a_file_gives_the_same_jobs_however_it_was_saved() {
    let mut random = Random::new(1);
    for _ in 0..1_000 {
        let (file, jobs) = any_file(&mut random);
        let seen =
            |it: &Entry| (it.line, String::from_utf8(it.item.body.to_vec()).unwrap(), it.hash);
        assert_eq!(Vec::from_iter(read(&file[..]).unwrap().iter().map(seen)), jobs, "{file:?}");
    }
}

#[test]
fn a_cut_file_gives_no_other_job_and_a_damaged_one_no_raw_text() {
    let mut random = Random::new(2);
    for _ in 0..3_000 {
        let (file, jobs) = any_file(&mut random);
        let mut hashes = jobs.iter().map(|job| job.2);
        let cut = input::read(&file[..random.index(file.len() + 1)], |entry| {
            assert_eq!(Some(entry.hash), hashes.next());
            true
        });
        for bad in cut.err().into_iter().chain(read(&random.mutated(&file)[..]).err()) {
            assert!(!bad.why.contains(char::is_control), "{bad:?}");
        }
    }
}

#[test]
fn numbers_keep_their_digits() {
    let item = one(r#"{"id": 1.8e19, "group": 9007199254740993, "body": {"z": 123456789012345678901234, "a": [1.10, " "]}}"#).item;
    assert_eq!(item.body, r#"{"z":123456789012345678901234,"a":[1.10," "]}"#);
    assert_eq!(item.group, "9007199254740993");
    let due = one(r#"{"body": "", "due_time": "2023-11-14 22:13:20 UTC"}"#);
    assert_eq!(one(r#"{"body": "", "due_time_ms": 1.7e12}"#), due);
}

#[test]
fn a_bad_line_is_named_with_its_cause() {
    let long = format!(r#"{{"body": "{}"}}"#, "x".repeat((1 << 20) + 1));
    for (line, cause) in [
        (&br#"{"body": "a""#[..], "expected `,` or `}` (line 4, column 1)"),
        (br#"{"body": "a}"#, "closing quote"),
        (br#"{"body": 1 2}"#, "(line 3, column 12)"),
        (b"hello", "send --lines"),
        (b"{\"body\": \"\xfc\"}", "iconv"),
        (b"{\0}\0", "UTF-16 with a byte order mark"),
        (b"\0{\0}", "UTF-16 with a byte order mark"),
        (br#"{"body": "\ud800"}"#, "surrogate"),
        (br#"{"body": null}"#, "neither"),
        (br#"{"body": "a", "body": "b"}"#, "twice"),
        (br#"{"body": "a", "body_base64": ""}"#, "both"),
        (br#"{"body_base64": "?"}"#, "expected base64"),
        (br#"{"body": "a", "dealy": "1h"}"#, "no field \"dealy\""),
        (br#"{"body": "a", "delay": 5}"#, "with units"),
        (br#"{"body": "a", "state": "Dead"}"#, "expected ready"),
        (br#"{"body": "a", "priority": 10}"#, "\"priority\" is 10"),
        (br#"{"body": "a", "due_time_ms": 1800000000}"#, "like seconds"),
        (br#"{"body": "a", "due_time": "2999-01-01 00:00 UTC"}"#, "366 days"),
        (br#"{"body": "a", "replace": true}"#, "key is not"),
        (long.as_bytes(), "body has 1048577 bytes"),
    ] {
        let bad =
            read(&[b"{\"body\": 1}\n\n", line, b"\n{\"body\": 2}\n"].concat()[..]).unwrap_err();
        assert!(bad.line == 3 && bad.why.contains(cause), "{cause}: {bad:?}");
    }
    let endless = br#"{"body": ""#.chain(io::repeat(b'x'));
    assert!(read(endless).unwrap_err().why.contains("too long"));
}

#[test]
fn times_stay_unless_a_group_would_lose_its_order() {
    let now = UNIX_EPOCH + Duration::from_secs(5);
    for (fields, expected) in [
        (r#""due_time_ms": 7000, "expire_time_ms": 9000, "group": "g""#, Ok((Some(7), Some(2)))),
        (r#""due_time_ms": 1000, "expire_time_ms": 9000"#, Ok((Some(1), Some(8)))),
        (r#""due_time_ms": 1000, "ttl": "8s", "group": "g""#, Ok((None, Some(4)))),
        (r#""retry_time_ms": 8000, "expire_time_ms": 9000"#, Ok((Some(8), Some(1)))),
        (r#""retry_time_ms": 8000, "group": "g""#, Ok((None, None))),
        (r#""due_time_ms": 1000, "expire_time_ms": 5000"#, Err(Skip::Expired)),
        (r#""body_lost": true"#, Err(Skip::BodyLost)),
    ] {
        let item = one(&format!(r#"{{"body": "", {fields}}}"#)).to_push(now, now, false);
        let times = item.map(|it| (it.due_time.map(|it| it.seconds), it.ttl.map(|it| it.seconds)));
        assert_eq!(times, expected, "{fields}");
    }
}

#[test]
fn the_longest_names_have_checkpoints_of_their_own() {
    let [one, other] = ["a", "b"].map(|last| checkpoint::queue_for(&("€".repeat(33) + last)));
    assert!(one != other && one.len() <= 100);
}
