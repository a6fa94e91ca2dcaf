//! What a spawn remembers of its inputs, so that a later run can tell whether it has the same ones.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::client::NewJob;
use crate::client::worker::results::is_default;

/// How many paths have a hash of their own, and how long they can be. The checkpoint is small.
const PATHS: usize = 16;
const LONGEST_PATH: usize = 60;

/// docs/reference/task-convention.md explains the fields.
#[derive(Serialize, Deserialize, Clone, Default)]
#[serde(default)]
pub(super) struct Inputs {
    #[serde(skip_serializing_if = "is_default")]
    pub(super) sent: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) checked: u64,
    /// Those of the first `checked` inputs, and of the last one after them. A stored entry can lack them.
    #[serde(skip_serializing_if = "is_default")]
    fields: Fields,
    #[serde(skip_serializing_if = "is_default")]
    last_fields: Fields,
}

impl Inputs {
    pub(super) fn checking(checked: u64) -> Self {
        Self { checked, ..Self::default() }
    }

    /// Other headers and the options can differ between runs, as a trace id or a due time does.
    pub(super) fn add(&mut self, NewJob(job): &NewJob) {
        let task = job.headers.get("task").map_or(&[][..], String::as_bytes);
        let fields = if self.sent < self.checked {
            &mut self.fields
        } else {
            self.last_fields = Fields::default();
            &mut self.last_fields
        };
        fields.note(self.sent, "(task)", task);
        match serde_json::from_slice(&job.body) {
            Ok(value) => fields.add(self.sent, "", &value),
            Err(_) => fields.note(self.sent, "", &job.body),
        }
        self.sent += 1;
    }

    /// Takes as many inputs as were sent, and gives this run's view of them.
    ///
    /// # Errors
    /// Says what differs.
    pub(super) fn replay<I: Iterator>(
        &self,
        inputs: &mut I,
        mut job: impl FnMut(I::Item) -> NewJob,
    ) -> Result<Self, String> {
        let mut again = Self::checking(self.checked);
        while again.sent < self.sent {
            let skips = if again.sent < self.checked { 0 } else { self.sent - again.sent - 1 };
            let input = usize::try_from(skips).ok().and_then(|skips| inputs.nth(skips));
            again.sent += skips;
            again.add(&job(input.ok_or("it is shorter")?));
        }
        again.fields.compare(&self.fields)?;
        again.last_fields.compare(&self.last_fields)?;
        Ok(again)
    }
}

/// Hashes of the arguments of some children. They are sums, so the order of keys does not count. Nor does the order in an array,
/// which can have been a set.
#[derive(Serialize, Deserialize, Clone, PartialEq, Default)]
#[serde(default)]
struct Fields {
    /// Of all paths, and of all their values.
    shape: u32,
    values: u32,
    /// Of the values at each of the shortest paths, such as `pages[].size`.
    paths: BTreeMap<String, u32>,
}

impl Fields {
    fn add(&mut self, position: u64, path: &str, value: &Value) {
        match value {
            Value::Object(object) if path.is_empty() => {
                object.iter().for_each(|(key, value)| self.add(position, key, value));
            }
            Value::Object(object) => {
                self.note(position, path, b"{}");
                object
                    .iter()
                    .for_each(|(key, it)| self.add(position, &format!("{path}.{key}"), it));
            }
            Value::Array(members) => {
                self.note(position, path, format!("[{}]", members.len()).as_bytes());
                let path = format!("{path}[]");
                members.iter().for_each(|member| self.add(position, &path, member));
            }
            plain => self.note(position, path, plain.to_string().as_bytes()),
        }
    }

    fn note(&mut self, position: u64, path: &str, value: &[u8]) {
        let place = hash(hash(0, &position.to_le_bytes()), path.as_bytes());
        let value = mixed(hash(place, value));
        self.shape = self.shape.wrapping_add(mixed(place));
        self.values = self.values.wrapping_add(value);
        if let Some(sum) = self.paths.get_mut(path) {
            *sum = sum.wrapping_add(value);
        } else if path.len() <= LONGEST_PATH {
            self.paths.insert(path.to_owned(), value);
            // A path that goes can never come back, so each sum that stays is complete.
            if self.paths.len() > PATHS {
                let longest = self.paths.keys().max_by_key(|it| it.len()).cloned();
                self.paths.remove(&longest.unwrap_or_default());
            }
        }
    }

    /// Ignores a path that only one side has: a deploy has added or removed it.
    fn compare(&self, earlier: &Self) -> Result<(), String> {
        let differs =
            |path: &&String| earlier.paths.get(*path).is_some_and(|it| *it != self.paths[*path]);
        match self.paths.keys().find(differs) {
            Some(path) if path.is_empty() => Err("a body is another".to_owned()),
            Some(path) => Err(format!("'{path}' has another value")),
            None if self.shape == earlier.shape && self.values != earlier.values => {
                Err("a field has another value".to_owned())
            }
            None => Ok(()),
        }
    }
}

/// FNV-1a with a seed. Checkpoints hold its values, so it must never change.
fn hash(seed: u64, bytes: &[u8]) -> u64 {
    let step = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3);
    bytes.iter().fold(seed ^ 0xcbf2_9ce4_8422_2325, step)
}

/// FNV is almost linear in its last byte. Without this, two inputs that swap their values could keep the sum.
fn mixed(hash: u64) -> u32 {
    let round = |it: u64| (it ^ (it >> 32)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (round(round(hash)) >> 32) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hash_is_that_of_stored_checkpoints() {
        assert_eq!(hash(0, b"foobar"), 0x8594_4171_f739_67e8);
    }

    /// What differs between two runs, whose bodies are separated by spaces.
    fn difference(first: &str, second: &str) -> String {
        let mut sent = Inputs::checking(2);
        first.split(' ').for_each(|body| sent.add(&NewJob::new(body)));
        let sent: Inputs = serde_json::from_value(serde_json::to_value(sent).unwrap()).unwrap();
        sent.replay(&mut second.split(' '), NewJob::new).err().unwrap_or_default()
    }

    #[test]
    fn only_real_differences_count() {
        let wide = |last| {
            let fields: String = ('a'..='y').map(|key| format!(r#""{key}":0,"#)).collect();
            format!(r#"{{{fields}"z":{last}}}"#)
        };
        for (first, second, expected) in [
            (r#"{"a":[1,2],"b":3}"#, r#"{"b":3,"a":[2,1]}"#, ""),
            (r#"{"a":[{"x":1}],"old":1}"#, r#"{"a":[{"x":1,"new":7}]}"#, ""),
            (r#"{"a":[{"x":1}]}"#, r#"{"a":[{"x":2,"new":7}]}"#, "'a[].x' has another value"),
            (r#"{"a":null}"#, r#"{"a":{"x":1}}"#, "'a' has another value"),
            (r#"{"n":1} {"n":2}"#, r#"{"n":2} {"n":1}"#, "'n' has another value"),
            (&wide(1), &wide(2), "a field has another value"),
            ("a b c d", "a b skipped d", ""),
            ("a b c d", "a b c e", "a body is another"),
            ("a b c d", "a b c", "it is shorter"),
        ] {
            assert_eq!(difference(first, second), expected, "{first} and {second}");
        }
    }
}
