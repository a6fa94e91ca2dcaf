//! What a callers file says, in a form that can be compared and logged.

use std::collections::{BTreeMap, BTreeSet};

use super::caller::Caller;
use super::rights::Right;
use super::roster::Roster;
use crate::core::jobs::queue::Pattern;

impl Roster {
    /// Each caller's keys that have values. Of a token's hash it has 16 digits: whoever can write the file could find a second token
    /// with the same 8.
    pub(crate) fn outline(&self) -> BTreeMap<String, BTreeMap<String, String>> {
        let mut tokens = vec![BTreeSet::new(); self.named.len()];
        for (start, (_, index)) in &self.tokens {
            tokens[*index].insert(format!("sha256:{start:016x}"));
        }
        let anonymous = self.anonymous.iter().map(|caller| (caller, BTreeSet::new()));
        let all = self.named.iter().zip(tokens).chain(anonymous);
        all.map(|(caller, tokens)| (caller.name().to_owned(), keys_of(caller, tokens))).collect()
    }
}

fn keys_of(caller: &Caller, tokens: BTreeSet<String>) -> BTreeMap<String, String> {
    let flag = |is_on: bool| BTreeSet::from_iter(is_on.then(|| "true".to_owned()));
    let mut keys: Vec<(&str, BTreeSet<String>)> = vec![
        ("tokens", tokens),
        ("certificates", caller.certificates.iter().map(ToString::to_string).collect()),
        ("access_keys", caller.access_keys.iter().map(ToString::to_string).collect()),
        (Right::Admin.name(), flag(caller.admin)),
        (Right::Backup.name(), flag(caller.backup)),
        ("reflection", flag(caller.reflection)),
    ];
    for (right, grant) in Right::BY_NAME.iter().zip(&caller.grants) {
        keys.push((right.name(), grant.patterns().map(written).collect()));
    }
    let given = keys.into_iter().filter(|(_, values)| !values.is_empty());
    given.map(|(key, values)| (key.to_owned(), Vec::from_iter(values).join(", "))).collect()
}

fn written(pattern: Pattern<'_>) -> String {
    match pattern {
        Pattern::Name(name) => name.to_owned(),
        Pattern::Prefix(prefix) => format!("{prefix}*"),
    }
}
