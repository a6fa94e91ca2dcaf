//! Bodies that are damaged, lost or missing.

use bytesize::ByteSize;

use super::answers::{Answer, usages};
use super::finding::{Finding, Severity};
use super::words::named;
use crate::net::proto::Usage;

pub(super) fn diagnose(answers: &[Answer]) -> impl Iterator<Item = Finding> {
    let missing = usages(answers).filter_map(|(status, usage)| missing(status.replica, usage));
    damaged(answers).into_iter().chain(lost(answers)).chain(missing)
}

fn damaged(answers: &[Answer]) -> Option<Finding> {
    let damaged = usages(answers).filter(|(_, usage)| usage.damaged_bodies > 0);
    let ids: Vec<_> = damaged.map(|(status, _)| status.replica).collect();
    (!ids.is_empty()).then(|| {
        let headline = format!("Damaged bodies were found at {} since the last start", named(&ids));
        let advice = if ids.len() == 1 { "Check its disk." } else { "Check their disks." };
        Finding::new(Severity::Warning, "damaged_bodies", headline, advice)
    })
}

fn lost(answers: &[Answer]) -> Option<Finding> {
    let (headline, jobs) = match usages(answers).map(|(_, usage)| usage.lost_bodies).max()? {
        0 => return None,
        1 => ("The body of 1 job is lost: no replica has it".to_owned(), "that job"),
        lost => (format!("The bodies of {lost} jobs are lost: no replica has them"), "those jobs"),
    };
    let advice = format!(
        "Send {jobs} again. Such a job becomes dead when it is next received, with the error 'body lost'; then purge it."
    );
    Some(Finding::new(Severity::Critical, "lost_bodies", headline, advice))
}

fn missing(replica: u32, usage: &Usage) -> Option<Finding> {
    let (bodies, them) = match usage.missing_bodies.saturating_sub(usage.lost_bodies) {
        0 => return None,
        1 => ("1 body".to_owned(), "it"),
        count => (format!("{count} bodies"), "them"),
    };
    let headline = format!("Replica {replica} lacks {bodies} ({})", ByteSize(usage.missing_bytes));
    let (severity, advice) = match usage.disk_is_short {
        false => (Severity::Note, format!("It fetches {them} from the others.")),
        true => (
            Severity::Warning,
            "Its disk is full. Unless that number falls, enlarge this disk or its --disk-quota first, or remove jobs."
                .to_owned(),
        ),
    };
    Some(Finding::new(severity, "missing_bodies", headline, advice))
}
