//! What a flow saves of one call. docs/reference/task-convention.md explains the fields.

use std::fmt;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::inputs::Inputs;
use crate::client::worker::results::is_default;

#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Hash, Default)]
pub(super) struct Call {
    #[serde(rename = "call")]
    pub(super) kind: String,
    pub(super) name: String,
}

impl Call {
    pub(super) fn new(kind: &str, name: &str) -> Self {
        Self { kind: kind.to_owned(), name: name.to_owned() }
    }

    pub(super) fn is_wait(&self) -> bool {
        ["wait", "any", "sleep"].contains(&&*self.kind)
    }

    /// Whether it has an effect that must not be repeated, and no children.
    pub(super) fn is_step(&self) -> bool {
        ["step", "send"].contains(&&*self.kind)
    }

    /// Whether this call takes that entry.
    pub(super) fn takes(&self, Entry { call, .. }: &Entry) -> bool {
        self.name == call.name
            && (self.kind == call.kind || self.kind == "step" && call.kind == "failed")
    }
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.name {
            "" => f.write_str(&self.kind),
            name => write!(f, "{} '{name:.100}'", self.kind),
        }
    }
}

#[derive(Serialize, Deserialize, Clone, Default)]
#[serde(default)]
pub(super) struct Entry {
    #[serde(flatten)]
    pub(super) call: Call,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) value: Value,
    #[serde(flatten)]
    pub(super) inputs: Inputs,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) ended: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) unlabelled: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) through: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) got: i64,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) bad: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) skipped: Option<u64>,
    /// How many results had no body.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) lost: u64,
    /// It includes all children without a result.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) failed: Option<u64>,
    /// How many of `failed` are no failure: skipped or plainly acked ones whose results were not needed. A stored verdict keeps its count.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) excused: u64,
    /// Set if a signal has ended the wait.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) sender: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) timed_out: bool,
    /// The end of a wait, in case the cluster has forgotten it. A worker of 0.6.0 causes that when it meets other code.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) until: Option<SystemTime>,
}

impl Entry {
    pub(super) fn new(kind: &str, name: &str, value: impl Into<Value>) -> Self {
        Self { call: Call::new(kind, name), value: value.into(), ..Self::default() }
    }

    /// Whether it never changes again.
    pub(super) fn is_finished(&self) -> bool {
        match &*self.call.kind {
            "spawn" => self.ended,
            "fold" => self.failed.is_some(),
            _ => !self.call.is_wait() || self.sender.is_some() || self.timed_out,
        }
    }

    /// How many labels it has given.
    pub(super) fn labelled(&self) -> u64 {
        if self.unlabelled { 0 } else { self.inputs.sent }
    }

    /// How many children its verdict counts as failed.
    pub(super) fn failures(&self) -> u64 {
        self.failed.unwrap_or(0).saturating_sub(self.excused)
    }

    /// One line of JSON.
    pub(super) fn line(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }
}

/// Whether a later run can read this JSON inside a checkpoint. The parser refuses deep nesting, which the writer allows.
pub(super) fn is_shallow(json: &str) -> bool {
    serde_json::from_str::<Value>(&format!("[[[[{json}]]]]")).is_ok()
}
