//! Asks a cluster for its list of replicas, also while the replicas that were named leave it.

use super::Stopped;
use crate::cli::exit::Exit;
use crate::cli::flags::arguments::ConnectionArguments;
use crate::cli::status::ask_all;
use crate::client::{Credentials, Endpoint, Failure, FailureCause};
use crate::net::proto::{Configuration, Place, StatusResponse};
use crate::server::monitor::diagnosis::latest;

/// What the replicas say of their list.
pub(super) struct Known {
    pub(super) configuration: Configuration,
    /// Whether a replica that serves has answered.
    pub(super) is_current: bool,
}

/// The replicas that can be asked.
pub(super) struct Watch {
    given: Vec<Endpoint>,
    credentials: Credentials,
    /// The list as it was last seen.
    places: Vec<Place>,
}

impl Watch {
    pub(super) fn new(connection: &ConnectionArguments) -> Self {
        let (given, credentials) = (connection.endpoints.clone(), connection.credentials.get());
        Self { given, credentials, places: Vec::new() }
    }

    /// The latest list that any replica knows.
    ///
    /// # Errors
    /// Why no replica reported a list.
    pub(super) async fn look(&mut self) -> Result<Known, Stopped> {
        let (mut told, mut failures) = (Vec::new(), Vec::new());
        for (endpoint, answer) in ask_all(self.given.clone(), &self.credentials).await {
            match answer {
                Ok(status) => told.push(status),
                Err(failure) => failures.push((endpoint, failure)),
            }
        }
        if !told.iter().any(|status| status.serving) {
            self.note(&told);
            told.extend(self.ask_others().await);
        }
        let is_current = told.iter().any(|status| status.serving);
        match self.note(&told) {
            Some(configuration) => Ok(Known { configuration, is_current }),
            None => Err(why_none(&told, failures)),
        }
    }

    fn note(&mut self, told: &[StatusResponse]) -> Option<Configuration> {
        let configuration = latest(told)?;
        self.places.clone_from(&configuration.places);
        Some(configuration.clone())
    }

    /// Asks at the endpoints that the list has. From here, one of them can lead to another cluster.
    async fn ask_others(&self) -> Vec<StatusResponse> {
        let listed = self.places.iter().filter_map(|place| place.endpoint.parse().ok());
        let others = listed.filter(|endpoint| !self.given.contains(endpoint)).collect();
        let is_listed = |status: &StatusResponse| {
            let incarnation = (status.replica, status.incarnation);
            self.places.iter().any(|place| (place.replica, place.incarnation) == incarnation)
        };
        let answers = ask_all(others, &self.credentials).await.into_iter();
        answers.filter_map(|(_, answer)| answer.ok()).filter(is_listed).collect()
    }
}

fn why_none(told: &[StatusResponse], mut failures: Vec<(Endpoint, Failure)>) -> Stopped {
    let stopped =
        |exit, reason: &str, message| Stopped { exit, reason: reason.to_owned(), message };
    if let Some(at) = failures.iter().position(|(_, it)| it.cause == FailureCause::Replica) {
        return failures.swap_remove(at).1.into();
    }
    if !told.is_empty() {
        let message = "only replicas that wait to be added answer: name the cluster's present replicas in --endpoints";
        return stopped(Exit::Unreachable, "JOINING", message.to_owned());
    }
    let each: Vec<_> =
        failures.iter().map(|(at, why)| format!("at {at} ({})", why.message)).collect();
    stopped(
        Exit::Unreachable,
        "NOT_CONNECTED",
        format!("no replica answers {}", each.join(", nor ")),
    )
}
