//! How a replica is protected, and what is left open: for its log, `status` and the metrics.

use std::sync::Arc;

use super::gate::Gate;
use crate::net::proto;
use crate::net::watched::{Watched, Watching};

/// All that protects a replica. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Security {
    pub gate: Arc<Gate>,
    /// None if no file is watched.
    pub files: Option<Watching>,
    /// The fingerprints of the cluster keys; none if no key is given.
    pub keys: Option<Watched<Vec<String>>>,
    /// Whether gRPC, HTTP, SQS or the metrics are served beyond loopback.
    pub ports_exposed: bool,
}

impl Security {
    /// The warning about the well-known key.
    pub(crate) const NO_KEY: &str = "no cluster key is set: any program on this machine can forge datagrams; see --cluster-key-file";

    /// The fingerprint of the well-known key, if it is given as a key.
    pub(crate) const WELL_KNOWN: &str = "well-known";

    /// Warnings about what is exposed without authentication.
    pub(crate) fn exposures(&self) -> impl Iterator<Item = &'static str> {
        let gate = &self.gate;
        let anonymous = gate.callers.as_ref().and_then(|roster| roster.get().anonymous.clone());
        let doors = [
            (
                self.keys
                    .as_ref()
                    .is_some_and(|keys| keys.get().iter().any(|key| key == Self::WELL_KNOWN)),
                "the well-known cluster key is still accepted: anyone who can reach the UDP port can forge datagrams",
            ),
            (
                self.ports_exposed && gate.tls.is_none(),
                "listening beyond loopback without TLS: calls can be read and changed on their way; see --tls-cert",
            ),
            (
                self.ports_exposed && !gate.asks_who(),
                "listening beyond loopback without callers: anyone who can connect may do everything; see --callers",
            ),
            (
                gate.tls_optional,
                "calls without TLS are still served: remove --tls-optional when all callers use TLS",
            ),
            (
                anonymous.is_some_and(|anonymous| anonymous.has_rights()),
                "calls without credentials have rights: see [anonymous] in the callers file",
            ),
        ];
        doors.into_iter().filter_map(|(is_open, warning)| is_open.then_some(warning))
    }

    /// What `Status` answers.
    pub(crate) fn report(&self) -> proto::Security {
        let gate = &self.gate;
        let identity = gate.tls.as_ref().map(|tls| tls.identity.get());
        let mut warnings: Vec<_> = self.exposures().map(str::to_owned).collect();
        warnings.extend(identity.iter().flat_map(|identity| identity.warnings()));
        if let Some(ca) = &gate.client_ca {
            warnings.extend(ca.get().dates.warnings());
        }
        warnings.extend(self.files.iter().flat_map(Watching::warnings));
        warnings.extend(gate.audit.warning());
        let tls = match identity {
            None => "off",
            Some(_) if gate.tls_optional => "optional",
            Some(_) => "required",
        };
        proto::Security {
            tls: tls.to_owned(),
            certificate_expires: identity.map_or(0, |identity| identity.expires()),
            callers_hash: gate.callers.as_ref().map(|it| it.get().hash.clone()).unwrap_or_default(),
            cluster_keys: self.keys.as_ref().map(|keys| keys.get().clone()).unwrap_or_default(),
            warnings,
            file_errors: self.files.as_ref().map(Watching::problems).unwrap_or_default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_other_machines_can_reach_is_warned_of() {
        let flags = |security: &Security| {
            let warnings = security.report().warnings.join(" ");
            ["--tls-cert", "--callers"].map(|flag| warnings.contains(flag))
        };
        let mut security = Security::default();
        assert_eq!(flags(&security), [false; 2]);
        security.ports_exposed = true;
        assert_eq!(flags(&security), [true; 2]);
        let callers = Some(Watched::fixed(Default::default()));
        security.gate = Arc::new(Gate { callers, ..Gate::default() });
        assert_eq!(flags(&security), [true, false]);
    }
}
