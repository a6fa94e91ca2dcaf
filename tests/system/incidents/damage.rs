//! Whatever happens to the files of a journal, its replica goes on, and says which events it lacks.

use std::fs;
use std::path::Path;

use serde_json::json;

use super::*;
use crate::support::files::files_in;

type Harm = fn(&Path);

const HARMS: [(&str, Harm); 6] = [
    ("a flipped bit", |folder| change(folder, |bytes| *bytes.last_mut().unwrap() ^= 1)),
    ("a torn end", |folder| change(folder, |bytes| bytes.truncate(bytes.len() / 2))),
    ("other bytes", |folder| change(folder, |bytes| bytes.fill(0xff))),
    ("no files", |folder| files_in(folder).iter().for_each(|it| fs::remove_file(it).unwrap())),
    ("no folder", |folder| fs::remove_dir_all(folder).unwrap()),
    ("a file for a folder", |folder| {
        fs::remove_dir_all(folder).unwrap();
        fs::write(folder, "in the way").unwrap();
    }),
];

fn change(folder: &Path, change: fn(&mut Vec<u8>)) {
    for file in files_in(folder) {
        // The journal's thread may have just created or renamed it.
        let mut bytes = fs::read(&file).unwrap_or_default();
        if !bytes.is_empty() {
            change(&mut bytes);
            fs::write(file, bytes).unwrap();
        }
    }
}

/// Checks that each of these events is there once or lies in a gap, and that no other one is there. Gives how many are missing.
fn missing(whole: &ListEventsResponse, page: &ListEventsResponse, harm: &str) -> usize {
    let positions = |page: &ListEventsResponse| -> Vec<_> {
        page.events.iter().map(|it| (it.position.clone(), it.id)).collect()
    };
    let is_in_gap = |position: &String| {
        page.gaps.iter().any(|gap| (&gap.start_position..&gap.end_position).contains(&position))
    };
    let (lost, kept): (Vec<_>, Vec<_>) =
        positions(whole).into_iter().partition(|(position, _)| is_in_gap(position));
    assert_eq!(positions(page), kept, "{harm}: {page:#?}");
    lost.len()
}

#[tokio::test]
async fn damage_to_a_running_journal_shows_as_a_gap() {
    for (harm, apply) in HARMS {
        let cluster = Cluster::start_with(1, &[QUICK]).await;
        ok(&cluster, &["send", "q", "a", "b"]);
        let whole = journal_of(&cluster, 0).await;
        apply(&cluster.replicas[0].data.join("journal"));
        // These can hit only writes that have no events.
        let least = if ["a flipped bit", "a torn end"].contains(&harm) { 0 } else { 2 };
        let page = journal_of(&cluster, 0).await;
        assert!(missing(&whole, &page, harm) >= least && !page.gaps.is_empty(), "{harm}: {page:?}");
        let (exit, _, err) = run(&cluster, &["events", "q"]);
        let is_told = err.contains("can be missing") || err.contains("reaches back to");
        assert!(exit == 0 && is_told, "{harm}: {err}");
        ok(&cluster, &["send", "q", "c"]);
        assert_eq!(peek(&cluster, &[]), json!([1, 2, 3]), "{harm}");
    }
}

#[tokio::test]
async fn a_replica_starts_with_a_damaged_journal_and_the_others_have_its_events() {
    let mut cluster = Cluster::start_with(3, &[QUICK]).await;
    let folder = cluster.replicas[0].data.join("journal");
    for (round, (harm, apply)) in HARMS.into_iter().enumerate() {
        ok(&cluster, &["send", "q", "before"]);
        journal_of(&cluster, 0).await;
        cluster.replicas[0].stop().await;
        apply(&folder);
        start(&mut cluster, 0, &[QUICK]).await;
        ok(&cluster, &["send", "q", "after"]);

        let (page, whole) = (journal_of(&cluster, 0).await, journal_of(&cluster, 1).await);
        let lost = missing(&whole, &page, harm);
        if folder.is_file() {
            assert_eq!(lost, whole.events.len());
            cluster.replicas[0].until_logged("cannot write the job history");
        } else {
            assert_eq!(told(&page).last(), told(&whole).last(), "{harm}: it is written again");
        }
        let all = json!(Vec::from_iter(1..=2 * (round + 1)));
        assert_eq!(each(&json(&cluster, &["events", "q"]), "id"), all, "{harm}");
    }
    let log = cluster.replicas[0].log();
    assert!(!log.contains("panicked") && !log.contains("recovering from the other"), "{log}");
}

#[tokio::test]
async fn a_running_journal_keeps_the_events_after_a_damage() {
    for (harm, apply) in &HARMS[..5] {
        let cluster = Cluster::start_with(1, &[QUICK]).await;
        ok(&cluster, &["send", "q", "a"]);
        journal_of(&cluster, 0).await;
        apply(&cluster.replicas[0].data.join("journal"));
        // The search meets the damage.
        journal_of(&cluster, 0).await;
        ok(&cluster, &["send", "q", "b"]);
        let page = journal_of(&cluster, 0).await;
        assert_eq!(told(&page).pop().as_deref(), Some("pushed 2"), "{harm}: {page:?}");
    }
}
