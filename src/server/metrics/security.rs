//! What the page says of TLS and callers. A replica without them has none of these.

use std::fmt;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use super::queues::whole;
use super::writer::Families;
use crate::server::api::Security;

/// Writes who was let in and refused, and how the files are.
pub(super) fn of_security(security: &Security, families: &mut Families<'_>) -> fmt::Result {
    let gate = &security.gate;
    if let Some(tls) = &gate.tls {
        let expires = Duration::from_secs(tls.identity.get().expires());
        let help =
            "When this replica's certificate expires, or an earlier one of its chain, since 1970";
        families.seconds("certificate_expiry_timestamp", help, expires)?;
        let help =
            "Calls and scrapes served without TLS. Once it stops rising, remove --tls-optional";
        families.counter("plain_calls", help, gate.plain_calls.load(Relaxed))?;
    }
    if let Some(ca) = &gate.client_ca {
        let expires = Duration::from_secs(ca.get().dates.expires());
        let help = "When the first CA in --tls-client-ca expires, since 1970";
        families.seconds("client_ca_expiry_timestamp", help, expires)?;
    }
    if gate.callers.is_some() {
        let help =
            "Calls and scrapes without credentials. Once it stops rising, remove [anonymous]";
        families.counter("anonymous_calls", help, gate.anonymous_calls.load(Relaxed))?;
    }
    if gate.sqs_keys.is_some() {
        let help = "SQS requests whose secret key comes from the second line of --sqs-key-file. Remove an old key once it stops rising";
        families.counter("second_sqs_key_calls", help, gate.second_sqs_key_calls.load(Relaxed))?;
    }
    let denied = gate.audit.totals();
    if !denied.is_empty() {
        families.counters(
            "denied_calls",
            "Calls and scrapes refused for lack of TLS, credentials or rights. The log says whose they were",
            denied.into_iter().map(|(reason, count)| ([("reason", reason)], count)),
        )?;
    }
    if let Some(files) = &security.files {
        families.gauge(
            "file_errors",
            "Certificate, callers or key files whose changes are not in force. `ftqueue status` says why",
            whole(files.problems().len() as u64),
        )?;
    }
    Ok(())
}
