//! Tasks as all languages send them: a name in the header `task`, and a JSON object of arguments.

use serde::de::DeserializeOwned;
use serde_ignored::Path;
use serde_json::{Map, Value};

use super::BATCH;
use crate::client::{Job, NewJob, Release};

impl NewJob {
    /// A job of this task, for a worker in any language. `arguments` must be a JSON object.
    pub fn task(name: impl Into<String>, mut arguments: Value) -> Self {
        // A repeat under the same request name must have the same bytes.
        arguments.sort_all_objects();
        Self::new(arguments.to_string()).header("task", name)
    }
}

impl Job {
    /// The arguments of its [task](NewJob::task). A failure handler gets those of the dead job; for a batch, those of its last task.
    ///
    /// # Errors
    /// The job is dead if its body is neither empty nor a JSON object. Arguments that do not fit `T` are a [misfit](Release::misfit).
    ///
    /// A field that `T` lacks does not fit, at any depth, because newer code may need it. But it is ignored if it is empty (`null`,
    /// `false`, `0`, `""`, `[]` or `{}`), if its sender notes it as a default, or if it is the `results` of a batch. A failure handler
    /// ignores all such fields. So does a type with `#[serde(flatten)]`, and an enum.
    pub fn arguments<T: DeserializeOwned>(&self) -> Result<T, Release> {
        let mut object = object(&self.body).map_err(|why| Release::failed(why).dead())?;
        if self.failure().is_some() && self.headers.contains_key(BATCH) {
            object =
                object.get("arguments").and_then(Value::as_object).cloned().unwrap_or_default();
        }
        let (json, mut unknown) = (Value::from(object), None);
        let note = |path: Path<'_>| {
            let mut keys = Vec::new();
            if find(&json, &path, &mut keys).is_some_and(|it| !is_empty(it))
                && keys != ["results"]
                && self.failure().is_none()
                && !self.has_default(&keys)
            {
                unknown.get_or_insert_with(|| format!("unknown field `{}`", keys.join(".")));
            }
        };
        let arguments = serde_ignored::deserialize(&json, note).map_err(|it| it.to_string());
        arguments.and_then(|it| unknown.map_or(Ok(it), Err)).map_err(|why| {
            Release::misfit(format!("the arguments do not fit this worker's task: {why}"))
        })
    }

    /// The [misfit](Release::misfit) that a worker returns if it lacks this job's task.
    pub fn unknown_task(&self) -> Release {
        Release::misfit(format!("this worker has no task '{}'", self.task().unwrap_or_default()))
    }

    /// A note such as `order/Order.lines/Line.currency` names classes, and leaves out the keys of maps.
    fn has_default(&self, keys: &[String]) -> bool {
        let typed = self.headers.get("ftqueue-typed").and_then(|it| it.parse::<Value>().ok());
        let notes = typed.as_ref().and_then(|it| it[0]["defaults"].as_array());
        notes.into_iter().flatten().filter_map(Value::as_str).any(|note| {
            let fields = note.split('/').map(|it| it.split_once('.').map_or(it, |it| it.1));
            let (fields, mut rest) = (Vec::from_iter(fields), keys.iter());
            fields.last().copied() == keys.last().map(String::as_str)
                && fields.iter().all(|field| rest.any(|key| key == field))
        })
    }
}

/// Gives the value at this path, and notes the keys on the way. None inside an enum, whose variant the path lacks.
fn find<'a>(root: &'a Value, path: &Path<'_>, keys: &mut Vec<String>) -> Option<&'a Value> {
    match path {
        Path::Root => Some(root),
        Path::Seq { parent, index } => find(root, parent, keys)?.get(index),
        Path::Map { parent, key } => {
            find(root, parent, keys)?.get(key).inspect(|_| keys.push(key.clone()))
        }
        Path::Some { parent } | Path::NewtypeStruct { parent } => find(root, parent, keys),
        Path::NewtypeVariant { .. } => None,
    }
}

fn is_empty(value: &Value) -> bool {
    value.as_f64() == Some(0.0)
        || ["null", "false", "\"\"", "[]", "{}"].contains(&&*value.to_string())
}

pub(super) fn object(body: &[u8]) -> Result<Map<String, Value>, String> {
    serde_json::from_slice(if body.is_empty() { b"{}" } else { body })
        .map_err(|error| format!("the body of a task must be a JSON object: {error}"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde::Deserialize;
    use serde_json::json;

    use super::*;
    use crate::net::proto::Item;

    #[derive(Deserialize)]
    struct Order {
        #[expect(dead_code, reason = "it is only read from JSON")]
        lines: Option<BTreeMap<String, Vec<Line>>>,
    }

    #[derive(Deserialize)]
    struct Line {}

    #[test]
    fn an_unknown_field_fits_only_if_it_is_empty_or_has_its_default() {
        let nested = json!({ "lines": { "a": [{}, { "currency": "EUR" }] } });
        let empty = json!({ "a": null, "b": false, "c": 0, "d": 0.0, "e": "", "f": [], "g": {} });
        for (body, default, unknown) in [
            (empty, "", ""),
            (json!({ "results": [1] }), "", ""),
            (json!({ "gift": true }), "", "gift"),
            (json!({ "gifts": [0] }), "", "gifts"),
            (nested.clone(), "", "lines.a.currency"),
            (nested.clone(), "lines/Line.currency", ""),
            (nested, "others/Line.currency", "lines.a.currency"),
        ] {
            let typed = json!([{ "defaults": [default] }]).to_string();
            let headers = [("ftqueue-typed".to_owned(), typed)].into();
            let job = Job::from(Item { body: body.to_string().into(), headers, ..Item::default() });
            let why =
                format!("the arguments do not fit this worker's task: unknown field `{unknown}`");
            let expected = (!unknown.is_empty()).then(|| Release::misfit(why));
            assert_eq!(job.arguments::<Order>().err(), expected, "{body}");
        }
    }
}
