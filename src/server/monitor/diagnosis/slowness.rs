//! Replicas that are so slow that they take no turns.

use super::answers::{Answer, told};
use super::finding::{Finding, Severity};
use super::words::{named, sentence};

/// Names the passive members of the latest view, if it has any.
pub(super) fn diagnose(answers: &[Answer]) -> Option<Finding> {
    let views = told(answers).filter_map(|status| status.view.as_ref());
    let passive = &views.max_by_key(|view| view.start)?.passive;
    let verb = if passive.len() == 1 { "is" } else { "are" };
    (!passive.is_empty()).then(|| {
        Finding::new(
            Severity::Note,
            "slow_replicas",
            format!("{} {verb} much slower than the others", sentence(&named(passive))),
            "A slow replica still stores every job and answers calls, but the others no longer wait for it. Unless it is \
             meant to be far away, check its CPU limit, its swapping and its network.",
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::proto::{StatusResponse, View};

    #[test]
    fn the_latest_view_counts() {
        let said = |views: &[(u64, &[u32])]| {
            let answer = |(start, passive): &(u64, &[u32])| {
                let view = View { start: *start, passive: passive.to_vec(), ..View::default() };
                (String::new(), Ok(StatusResponse { view: Some(view), ..Default::default() }))
            };
            diagnose(&Vec::from_iter(views.iter().map(answer))).map(|it| it.to_string())
        };
        assert!(said(&[(9, &[2]), (1, &[])]).unwrap().starts_with("Replica 2 is much slower"));
        assert!(said(&[(9, &[3, 4])]).unwrap().starts_with("Replicas 3 and 4 are much slower"));
        assert_eq!(said(&[(1, &[2]), (9, &[])]), None);
    }
}
