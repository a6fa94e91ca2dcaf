//! How full the replicas' memory and disks are, which bodies they miss, and how far long tasks are.

use bytesize::ByteSize;

use super::Answer;
use super::trouble::sentence;
use crate::proto::{StatusResponse, Usage};
use crate::types::{ReplicaId, in_words};

/// From this percentage on, a person is warned.
const NEARLY_FULL: u64 = 80;

/// How much the items take of the memory that they may take, in percent. Pushes are refused at 100.
pub(crate) fn memory_percent(usage: &Usage) -> Option<u64> {
    percent(usage.items_memory_bytes, usage.items_memory_limit_bytes)
}

/// How much is taken of the disk without its reserve, in percent. The disk is short at 100.
pub(crate) fn disk_percent(usage: &Usage) -> Option<u64> {
    if usage.disk_is_short {
        return Some(100);
    }
    let used = usage.disk_size_bytes.saturating_sub(usage.disk_free_bytes);
    let usable = usage.disk_size_bytes.saturating_sub(usage.disk_reserve_bytes);
    percent(used, usable).map(|percent| percent.min(100))
}

/// Rounded, since pushes stop up to one push below the limit.
fn percent(part: u64, whole: u64) -> Option<u64> {
    (whole > 0).then(|| (part as f64 * 100.0 / whole as f64).round() as u64)
}

fn told(answers: &[Answer]) -> impl Iterator<Item = (&StatusResponse, &Usage)> {
    answers.iter().flat_map(|(_, answer)| answer).filter_map(|it| Some((it, it.usage.as_ref()?)))
}

/// Paragraphs about what is full, nearly full or lost, with what to do. None if all is well.
pub(crate) fn diagnose(answers: &[Answer]) -> Vec<String> {
    [memory, short_disks, unseen_limits, filling_disks, damaged_bodies, lost_bodies]
        .into_iter()
        .filter_map(|paragraph| paragraph(answers))
        .collect()
}

fn memory(answers: &[Answer]) -> Option<String> {
    // A replica that does not serve can have outdated queues.
    let serving = told(answers).filter(|(status, _)| status.serving);
    let percents = serving.filter_map(|(_, usage)| Some((memory_percent(usage)?, usage)));
    let (percent, usage) = percents.max_by_key(|(percent, _)| *percent)?;
    let limit = ByteSize(usage.items_memory_limit_bytes);
    let matter = match percent {
        ..NEARLY_FULL => return None,
        100.. => format!(
            "The queues are full: their items take the {limit} of memory that they may. Pushes are refused until there is \
             room."
        ),
        _ => format!(
            "The queues are {percent}% full: pushes are refused once their items take {limit} of memory."
        ),
    };
    Some(format!(
        "{matter} Start more workers, purge items (see 'ftqueue queues'), or restart the replicas one by one with more \
         --memory."
    ))
}

/// The diagnosis of the cluster already names a replica that has left the view for its disk.
fn short_disks(answers: &[Answer]) -> Option<String> {
    let short = told(answers).filter(|(status, usage)| status.serving && usage.disk_is_short);
    let ids: Vec<_> = short.filter_map(|(status, _)| id(status)).collect();
    (!ids.is_empty()).then(|| {
        format!(
            "{} full. Pushes are refused until there is room; workers go on. {FREE_SPACE}",
            disks_are(&ids)
        )
    })
}

const FREE_SPACE: &str =
    "Start more workers, purge items, or free space outside the data directory.";

/// Writes fail for lack of room, although the file system has far more free than the reserve.
fn unseen_limits(answers: &[Answer]) -> Option<String> {
    let limited = told(answers).filter(|(_, usage)| {
        usage.disk_is_short && usage.disk_free_bytes / 2 > usage.disk_reserve_bytes
    });
    let ids: Vec<_> = limited.filter_map(|(status, _)| id(status)).collect();
    (!ids.is_empty()).then(|| {
        format!(
            "{} full although the file system reports free space. A quota is probably used up, or the inodes. Raise the \
             quota, and give it as --disk-quota, so that pushes are refused while workers can still go on.",
            disks_are(&ids)
        )
    })
}

fn damaged_bodies(answers: &[Answer]) -> Option<String> {
    let damaged = told(answers).filter(|(_, usage)| usage.damaged_bodies > 0);
    let ids: Vec<_> = damaged.filter_map(|(status, _)| id(status)).collect();
    (!ids.is_empty()).then(|| {
        let (who, what) = (in_words(&ids), if ids.len() == 1 { "its disk" } else { "their disks" });
        format!("Damaged bodies were found at {who} since the last start: check {what}.")
    })
}

fn filling_disks(answers: &[Answer]) -> Option<String> {
    let (ids, percents): (Vec<_>, Vec<_>) = told(answers)
        .filter(|(status, usage)| !usage.disk_is_short && status.reason != "STORAGE_FULL")
        .filter_map(|(status, usage)| Some((id(status)?, disk_percent(usage)?)))
        .filter(|(_, percent)| *percent >= NEARLY_FULL)
        .unzip();
    let (least, most) = (percents.iter().min()?, percents.iter().max()?);
    let range = if least == most { format!("{most}%") } else { format!("{least} to {most}%") };
    Some(format!(
        "{} {range} full: at 100% a replica takes no more pushes. {FREE_SPACE}",
        disks_are(&ids)
    ))
}

fn lost_bodies(answers: &[Answer]) -> Option<String> {
    let lost = told(answers).map(|(_, usage)| usage.lost_bodies).max().filter(|lost| *lost > 0)?;
    let matter = match lost {
        1 => "The body of 1 item is lost: no replica has it. Send that job".to_owned(),
        _ => format!("The bodies of {lost} items are lost: no replica has them. Send those jobs"),
    };
    Some(format!(
        "{matter} again. Such an item becomes dead when it is next received, with the error 'body lost'; then purge it."
    ))
}

fn id(status: &StatusResponse) -> Option<ReplicaId> {
    status.replica.try_into().ok().map(ReplicaId)
}

fn disks_are(ids: &[ReplicaId]) -> String {
    let (disks, are) = if ids.len() == 1 { ("disk", "is") } else { ("disks", "are") };
    sentence(&format!("the {disks} of {} {are}", in_words(ids)))
}

/// A line for each long task and for missing bodies; if `verbose`, also one with each replica's sizes.
pub(crate) fn remarks(answers: &[Answer], verbose: bool) -> Vec<String> {
    let mut remarks = Vec::new();
    for (status, usage) in told(answers) {
        let mut say = |what: String| remarks.push(format!("replica {} {what}", status.replica));
        if verbose {
            say(sizes(usage));
        }
        for (doing, percent) in [
            ("is copying from the others", usage.copy_percent),
            ("is writing a snapshot", usage.snapshot_percent),
            ("is sending a backup", usage.backup_percent),
            ("is checking its bodies", usage.check_percent),
        ] {
            percent.into_iter().for_each(|percent| say(format!("{doing}: {percent}%")));
        }
        let fetched = usage.missing_bodies.saturating_sub(usage.lost_bodies);
        if fetched > 0 {
            let bodies = if fetched == 1 { "body" } else { "bodies" };
            let size = ByteSize(usage.missing_bytes);
            say(format!("lacks {fetched} {bodies} ({size}), which it fetches from the others"));
        }
    }
    remarks
}

fn sizes(usage: &Usage) -> String {
    let [memory, items, limit, bodies, loose, size, free, reserve] = [
        usage.memory_bytes,
        usage.items_memory_bytes,
        usage.items_memory_limit_bytes,
        usage.body_bytes,
        usage.loose_bytes,
        usage.disk_size_bytes,
        usage.disk_free_bytes,
        usage.disk_reserve_bytes,
    ]
    .map(ByteSize);
    let disk = match size {
        ByteSize(0) => String::new(),
        _ => format!("; disk: {free} of {size} free, {reserve} reserved"),
    };
    format!(
        "has {memory} of memory; items: {items} of {limit}; long bodies: {bodies}, of which {loose} in memory{disk}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Three replicas that serve, by the percentages of their memory and disks.
    fn cluster(memory: u64, disks: [u64; 3]) -> Vec<Answer> {
        let answer = |(replica, disk): (u32, u64)| {
            let usage = Usage {
                items_memory_bytes: memory << 20,
                items_memory_limit_bytes: 100 << 20,
                disk_size_bytes: 125,
                disk_free_bytes: 125 - disk,
                disk_reserve_bytes: 25,
                disk_is_short: disk > 100,
                ..Usage::default()
            };
            let usage = Some(usage);
            let status = StatusResponse { replica, serving: true, usage, ..Default::default() };
            ("127.0.0.1:7001".parse().unwrap(), Ok(status))
        };
        (0..).zip(disks).map(answer).collect()
    }

    fn status(answers: &mut [Answer], id: usize) -> &mut StatusResponse {
        answers[id].1.as_mut().unwrap()
    }

    #[test]
    fn a_person_is_warned_before_pushes_are_refused() {
        for (memory, disks, expected) in [
            (79, [79; 3], &[][..]),
            (
                80,
                [0; 3],
                &["The queues are 80% full: pushes are refused once their items take 100.0 MiB"],
            ),
            (130, [0; 3], &["The queues are full: "]),
            (0, [0, 80, 0], &["The disk of replica 1 is 80% full: "]),
            (0, [85, 0, 91], &["The disks of replicas 0 and 2 are 85 to 91% full: "]),
            (
                100,
                [101, 110, 90],
                &[
                    "The queues are full: ",
                    "The disks of replicas 0 and 1 are full. Pushes are refused",
                    "The disk of replica 2 is 90% full: ",
                ],
            ),
        ] {
            let said = diagnose(&cluster(memory, disks));
            assert_eq!(said.len(), expected.len(), "{said:?}");
            assert!(said.iter().zip(expected).all(|(it, begin)| it.starts_with(begin)), "{said:?}");
        }
    }

    #[test]
    fn a_replica_that_has_left_the_view_refuses_no_push_of_the_others() {
        let mut answers = cluster(0, [0, 0, 110]);
        let left = status(&mut answers, 2);
        left.serving = false;
        left.usage.as_mut().unwrap().items_memory_bytes = u64::MAX;
        assert_eq!(diagnose(&answers), [""; 0]);
    }

    #[test]
    fn tasks_and_missing_bodies_are_shown() {
        let mut answers = cluster(0, [0; 3]);
        assert_eq!(remarks(&answers, false), [""; 0]);
        let usage = status(&mut answers, 1).usage.as_mut().unwrap();
        (usage.copy_percent, usage.snapshot_percent) = (Some(0), Some(7));
        (usage.backup_percent, usage.missing_bytes) = (Some(99), 3 << 30);
        (usage.missing_bodies, usage.lost_bodies) = (12, 2);
        assert_eq!(
            remarks(&answers, false),
            [
                "replica 1 is copying from the others: 0%",
                "replica 1 is writing a snapshot: 7%",
                "replica 1 is sending a backup: 99%",
                "replica 1 lacks 10 bodies (3.0 GiB), which it fetches from the others",
            ]
        );
        assert!(diagnose(&answers)[0].starts_with("The bodies of 2 items are lost"));
    }

    #[test]
    fn nothing_is_said_of_what_is_not_known() {
        let mut answers = cluster(100, [110; 3]);
        (0..3).for_each(|id| status(&mut answers, id).usage = None);
        assert!(diagnose(&answers).is_empty() && remarks(&answers, true).is_empty());
        let unknown = Usage::default();
        assert_eq!((memory_percent(&unknown), disk_percent(&unknown)), (None, None));
    }
}
