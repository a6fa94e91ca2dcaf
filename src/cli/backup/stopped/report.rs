//! What a backup from directories leaves out.

use serde_json::{Value, json};

use crate::core::panics::Place;
use crate::model::text::shown;
use crate::model::types::Seq;

/// What the command prints besides the summary.
#[derive(Debug)]
pub(super) struct Report {
    /// The first operation that is left out, if any is.
    pub(super) cut: Option<Place>,
    /// The last entry of the greatest log.
    pub(super) last: Seq,
    /// How many calls are left out. None if a snapshot hides some of them.
    pub(super) calls: Option<u64>,
    /// The queues that are left out, and how many jobs each had.
    pub(super) queues: Vec<(String, u64)>,
    /// How many long bodies no directory has.
    pub(super) bodies: usize,
    /// Each other directory, and before which operation its state equals the source's. None if they were not compared.
    pub(super) compared: Vec<(String, Option<Place>)>,
    pub(super) has_majority: bool,
    pub(super) warnings: Vec<String>,
}

impl Report {
    /// Lines for people, without the warnings.
    pub(super) fn text(&self) -> String {
        let calls = self.calls.map_or_else(|| "unknown".to_owned(), |calls| calls.to_string());
        let log = match self.cut {
            Some(cut) => {
                format!("omits    the log from {cut} through entry {}: calls {calls}", self.last.0)
            }
            None => format!("omits    nothing of the log, which ends with entry {}", self.last.0),
        };
        let queues = self
            .queues
            .iter()
            .map(|(name, jobs)| format!("omits    queue {}: jobs {jobs}", shown(name)));
        let compared = self.compared.iter().map(|(name, place)| match place {
            Some(place) => format!("checked  {name} has the same state before operation {place}"),
            None => format!("checked  {name} cannot be compared"),
        });
        Vec::from_iter(compared.chain([log]).chain(queues)).join("\n")
    }

    /// Adds all of it to the object of a summary.
    pub(super) fn added_to(&self, mut object: Value) -> Value {
        let queues = self.queues.iter().map(|(name, jobs)| json!({ "name": name, "items": jobs }));
        object["omits"] = json!({
            "from": self.cut.map(|cut| cut.to_string()),
            "calls": self.calls,
            "queues": Vec::from_iter(queues),
            "bodies": self.bodies,
        });
        let compared = self.compared.iter().map(|(name, place)| {
            json!({ "directory": name, "agrees_before": place.map(|it| it.to_string()) })
        });
        object["compared"] = compared.collect();
        object["last_entry"] = json!(self.last.0);
        object["majority"] = json!(self.has_majority);
        object["warnings"] = json!(self.warnings);
        object
    }
}
