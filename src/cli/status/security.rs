//! How the replicas are protected, and where they differ.

use super::Asked;
use crate::cli::output::utc::utc;
use crate::model::text::shown;
use crate::model::types::{ReplicaId, in_words};
use crate::net::proto::Security;
use crate::net::tls::NO_TLS;
use crate::server::monitor::diagnosis::{Answer, told};

const LEFT_OPEN: &str = "it runs without TLS, unlike the other replicas, and can be open to everybody: restart it with \
--tls-cert, --tls-key and --callers";

/// If other replicas require TLS, the mistake is that of the one without, and not the caller's.
pub(super) fn blame_replicas_without_tls(asked: &mut [Asked]) {
    let mut told = asked.iter().filter_map(|(_, answer)| answer.as_ref().ok()?.security.as_ref());
    if told.any(|security| security.tls == "required") {
        for failure in asked.iter_mut().filter_map(|(_, answer)| answer.as_mut().err()) {
            failure.message = failure.message.replace(NO_TLS, LEFT_OPEN);
        }
    }
}

/// A paragraph, if a replica only serves because it still has what it read earlier.
pub(super) fn cannot_start(answers: &[Answer]) -> Option<String> {
    let broken = told(answers)
        .filter(|it| it.security.as_ref().is_some_and(|it| !it.file_errors.is_empty()));
    let ids: Vec<_> = broken.filter_map(|it| it.replica.try_into().ok().map(ReplicaId)).collect();
    (!ids.is_empty()).then(|| {
        format!("A changed file is not in force at {}. Correct the error below before a restart, which can fail.", in_words(&ids))
    })
}

/// Lines for people. A cluster on loopback without TLS and callers has none, unless `verbose` asks for its key.
pub(super) fn remarks(answers: &[Answer], verbose: bool) -> Vec<String> {
    let told = answers.iter().filter_map(|(_, answer)| {
        let status = answer.as_ref().ok()?;
        Some((ReplicaId(status.replica.try_into().ok()?), status.security.as_ref()?))
    });
    let told: Vec<_> = told.collect();
    // Each text once, with all replicas that it is true of.
    let lines = |prefix: &str, texts: fn(&Security) -> Vec<String>| {
        let mut groups: Vec<(String, Vec<ReplicaId>)> = Vec::new();
        for (id, security) in &told {
            for text in texts(security) {
                match groups.iter_mut().find(|(known, _)| *known == text) {
                    Some((_, ids)) => ids.push(*id),
                    None => groups.push((text, vec![*id])),
                }
            }
        }
        let line =
            |(text, ids): (_, Vec<_>)| format!("{prefix}{}: {}", in_words(&ids), shown(text));
        groups.into_iter().map(line).collect::<Vec<_>>()
    };
    let mut remarks = lines("", |security| vec![summary(security)]);
    let is_worth_a_line = |security: &Security| {
        let keys = security.cluster_keys.len();
        security.tls != "off"
            || !security.callers_hash.is_empty()
            || keys > 1
            || verbose && keys > 0
    };
    if remarks.len() == 1 && !told.iter().any(|(_, security)| is_worth_a_line(security)) {
        remarks.clear();
    }
    if told.windows(2).any(|pair| pair[0].1.callers_hash != pair[1].1.callers_hash) {
        let differ = "warning: the callers files differ, so a call can be allowed at one replica and refused at another";
        remarks.push(differ.to_owned());
    }
    remarks.extend(lines("warning: ", |security| security.warnings.clone()));
    remarks.extend(lines("error: ", |security| security.file_errors.clone()));
    remarks
}

fn summary(security: &Security) -> String {
    let mut parts = vec![format!("TLS {}", security.tls)];
    if security.certificate_expires > 0 {
        let expires = utc(security.certificate_expires.saturating_mul(1_000));
        parts.push(format!("certificate until {expires}"));
    }
    parts.push(match security.callers_hash.as_str() {
        "" => "no callers file".to_owned(),
        hash => format!("callers {hash}"),
    });
    parts.push(match security.cluster_keys.as_slice() {
        [] => "no cluster key".to_owned(),
        keys => format!("cluster key {}", keys.join(" then ")),
    });
    parts.join(", ")
}
