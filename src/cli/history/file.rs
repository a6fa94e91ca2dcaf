//! A history of both services, as a file has it.

use std::collections::HashMap;
use std::io::BufRead;

use super::order::Both;
use super::record::Record;
use super::{Call, Findings, Outcome, patterns, witness, work};

/// What callers asked and were answered.
#[derive(Debug, Default)]
pub struct History {
    /// The calls of `FTQueue`.
    pub calls: Vec<Call>,
    /// The calls of `Queues`.
    pub work: Vec<work::Call>,
    /// The line of each call, from 0, if the history was read from a file.
    lines: Option<(Vec<usize>, Vec<usize>)>,
}

/// How a history is checked.
#[derive(Clone, Copy, Debug, Default)]
pub struct Checks {
    /// Some calls are missing: only what holds in spite of that is checked.
    pub partial: bool,
    /// The longest time, in nanoseconds, for which a worker may wait while its queue has a ready item, if there is one.
    pub timeout: Option<u64>,
}

/// How many calls were executed, were not executed, or have an unknown outcome.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Outcomes {
    pub(crate) executed: usize,
    pub(crate) not_executed: usize,
    pub(crate) unknown: usize,
}

impl Outcomes {
    fn count<A, R>(&mut self, call: &Call<A, R>) {
        match call.outcome {
            Outcome::Executed { .. } => self.executed += 1,
            Outcome::NotExecuted => self.not_executed += 1,
            Outcome::Unknown => self.unknown += 1,
        }
    }
}

impl History {
    /// A history that is not from a file. Findings name its calls by index; those of `Queues` come after the others.
    pub fn new(calls: Vec<Call>, work: Vec<work::Call>) -> Self {
        Self { calls, work, lines: None }
    }

    /// Reads a history: a record a line. A byte order mark at its start is ignored.
    ///
    /// # Errors
    /// The number of the first line that cannot be read, and why.
    pub(crate) fn read(lines: impl BufRead) -> Result<Self, String> {
        let mut history = Self::default();
        let (mut of_calls, mut of_work) = (Vec::new(), Vec::new());
        let mut begun = HashMap::new();
        for (number, line) in lines.lines().enumerate() {
            let mut take = |line: &str| -> Result<(), String> {
                if let Some(line) = work::JsonLine::read(line) {
                    let line = line?;
                    let call = line.call()?;
                    // This line gives the outcome of a call whose start an earlier line recorded.
                    if let Some(index) = begun.remove(&line.key()) {
                        (history.work[index], of_work[index]) = (call, number);
                        return Ok(());
                    }
                    if line.begins() {
                        begun.insert(line.key(), history.work.len());
                    }
                    history.work.push(call);
                    of_work.push(number);
                } else {
                    let record = serde_json::from_str::<Record<'_>>(line);
                    history.calls.push(record.map_err(|error| error.to_string())?.call()?);
                    of_calls.push(number);
                }
                Ok(())
            };
            line.map_err(|error| error.to_string())
                .and_then(|line| take(line.trim_start_matches('\u{feff}')))
                .map_err(|error| format!("line {}: {error}", number + 1))?;
        }
        history.lines = Some((of_calls, of_work));
        Ok(history)
    }

    /// How many calls of both services have each outcome.
    pub(crate) fn outcomes(&self) -> Outcomes {
        let mut outcomes = Outcomes::default();
        self.calls.iter().for_each(|call| outcomes.count(call));
        self.work.iter().for_each(|call| outcomes.count(call));
        outcomes
    }

    /// What each check finds, by its name.
    pub fn check(&self, checks: Checks) -> Vec<(&'static str, Findings)> {
        let both = Both::of(&self.calls, &self.work);
        let mut found = vec![("witness", witness::of_both(&both, checks.partial))];
        if !checks.partial {
            found.push(("patterns", patterns::of_both(&both)));
            if !self.work.is_empty() {
                found.push(("work queues", super::work_check::check(&both, checks.timeout)));
            }
        }
        if let Some((calls, work)) = &self.lines {
            let line = |index: usize| match index.checked_sub(calls.len()) {
                None => calls[index],
                Some(index) => work[index],
            };
            found.iter_mut().for_each(|(_, findings)| findings.rename(line));
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::history::work::Told;

    fn read(text: &str) -> Result<History, String> {
        History::read(text.as_bytes())
    }

    #[test]
    fn a_call_that_began_is_replaced_by_how_it_ended() {
        let begun = r#"{"client":1,"op":"Queues/Ack","arguments":{"leases":["7"]},"invoked_ns":5}"#;
        let other = begun.replace(r#""client":1"#, r#""client":2"#);
        let ended = begun.replace(
            r#""invoked_ns":5"#,
            r#""invoked_ns":5,"returned_ns":9,"result":{"sequence":"3","lost":["7"]}"#,
        );
        let history = read(&format!("{begun}\n{other}\n{ended}")).unwrap();
        let outcomes: Vec<_> = history.work.iter().map(|call| call.outcome.clone()).collect();
        let lost = Outcome::Executed { sequence: 3, result: Told::Lost(vec![7]) };
        assert_eq!(outcomes, [lost, Outcome::Unknown]);
        assert_eq!(history.lines, Some((vec![], vec![2, 1])));
    }

    #[test]
    fn what_is_no_call_of_queues_is_named_by_its_line() {
        let fine = r#"{"client":1,"op":"Queues/Push","arguments":{"queue":"mail","items":[{}]},"invoked_ns":1,"returned_ns":2,"result":{"ids":["1"],"sequence":"3"}}"#;
        assert_eq!(read(fine).unwrap().work.len(), 1);
        for (from, to, why) in [
            ("Push", "Pusk", "line 1: no operation \"Queues/Pusk\""),
            (r#""queue":"mail","#, "", "line 1: Queues/Push names a queue"),
            (r#"["1"]"#, "[]", "line 1: a Push of 1 items is answered with 0 ids"),
            (r#"["1"]"#, r#"["x"]"#, "line 1: \"x\" is no integer"),
            (r#","sequence":"3""#, "", "line 1: a call that was executed has a sequence"),
            (r#""returned_ns":2,"#, "", "line 1: an answer came"),
        ] {
            let error = read(&fine.replace(from, to)).unwrap_err();
            assert!(error.starts_with(why), "{error}");
        }
    }
}
