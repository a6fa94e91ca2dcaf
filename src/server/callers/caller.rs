//! One caller: its name and its rights.

use ring::digest::{Context, SHA256};

use super::access_key::AccessKey;
use super::rights::{Grant, Right};
use super::token;
use crate::core::jobs::queue::Pattern;
use crate::model::operation::RequestName;
use crate::model::operation::work::TopicPattern;
use crate::model::text::push_hex;

/// The name of the caller without credentials.
pub(super) const ANONYMOUS: &str = "anonymous";
/// The longest name of a caller, in bytes.
const MAX_NAME: usize = 64;
/// How a client's name begins once it belongs to a caller.
const OWNED: char = '~';

/// A program or person that calls, and what it may do.
#[derive(Default, Debug)]
pub(crate) struct Caller {
    /// None for the anonymous caller.
    pub(super) name: Option<Box<str>>,
    pub(super) admin: bool,
    pub(super) backup: bool,
    pub(super) reflection: bool,
    /// In the order of [`Right::BY_NAME`].
    pub(super) grants: [Grant; 8],
    /// The names in its certificates.
    pub certificates: Vec<Box<str>>,
    /// How many tokens it has.
    pub tokens: usize,
    /// Its access keys for SQS.
    pub access_keys: Vec<AccessKey>,
}

impl Caller {
    /// Its name, which needs no escaping: see [`check_name`].
    pub(crate) fn name(&self) -> &str {
        self.name.as_deref().unwrap_or(ANONYMOUS)
    }

    /// The same, but none for the anonymous caller.
    pub(crate) fn own_name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    /// Whether it is the caller with this name. Anybody can be the anonymous one, so that never counts.
    pub(crate) fn is(&self, name: &str) -> bool {
        self.name.as_deref() == Some(name)
    }

    /// Whether it may use reflection.
    pub(crate) fn may_reflect(&self) -> bool {
        self.name.is_some() || self.admin || self.reflection
    }

    /// Whether it may make backups, or has a right on any queue or topic.
    pub(crate) fn has_rights(&self) -> bool {
        self.backup || Right::BY_NAME.into_iter().any(|right| self.has_on_some(right))
    }

    /// Whether it has the right on at least one name.
    pub(crate) fn has_on_some(&self, right: Right) -> bool {
        self.admin || self.patterns(right).next().is_some()
    }

    /// Whether it has the right on the queue or the topic of this name.
    pub(crate) fn has(&self, right: Right, queue: &str) -> bool {
        self.admin || self.grants(right).any(|grant| grant.covers(queue))
    }

    /// Whether it has the right on every topic that a pattern matches.
    pub(super) fn has_on_whole(&self, right: Right, pattern: &TopicPattern) -> bool {
        let Some(prefix) = pattern.prefix() else { return self.has(right, pattern.as_str()) };
        self.admin || self.grants(right).any(|grant| grant.covers_prefix(prefix))
    }

    /// Whether it has the right on all queues.
    pub(crate) fn has_on_all(&self, right: Right) -> bool {
        self.admin
            || self.backup && right == Right::Backup
            || self.grants(right).any(Grant::covers_all)
    }

    /// The queues that the file lists for the right.
    pub(crate) fn patterns(&self, right: Right) -> impl Iterator<Item = Pattern<'_>> {
        self.grants(right).flat_map(Grant::patterns)
    }

    fn grants(&self, right: Right) -> impl Iterator<Item = &Grant> {
        let places: &[usize] = match right {
            Right::Push => &[0],
            Right::Work => &[1],
            Right::Manage => &[2],
            Right::Signal => &[3],
            Right::Read => &[4],
            Right::Monitor => &[5],
            Right::Publish => &[6],
            Right::Subscribe => &[7],
            Right::Any => &[0, 1, 2, 3, 4, 5],
            Right::OnJobs => &[0, 1, 2, 3, 4],
            Right::Figures => &[4, 5],
            Right::Outcomes => &[1, 4],
            Right::Backup | Right::Admin => &[],
        };
        places.iter().map(|place| &self.grants[*place])
    }

    /// Makes a request name this caller's own, so that no other caller can get its answer or use up its number.
    ///
    /// The result is stored in logs and backups: never change how it is computed. Anonymous calls keep their names, so their
    /// retries still count once when a cluster gets a callers file, unless the name could be that of another caller.
    pub(crate) fn own(&self, request: &mut RequestName) {
        if self.name.is_none() && !request.client.starts_with(OWNED) {
            return;
        }
        let name = self.name.as_deref().unwrap_or_default();
        let mut hash = Context::new(&SHA256);
        hash.update(&[u8::try_from(name.len()).expect("names are short")]);
        hash.update(name.as_bytes());
        hash.update(request.client.as_bytes());
        let mut client = String::with_capacity(1 + 32);
        client.push(OWNED);
        push_hex(&mut client, &hash.finish().as_ref()[..16]);
        request.client = client.into();
    }
}

/// Checks a caller's name.
///
/// # Errors
/// Says what is allowed, without quoting the name.
pub(crate) fn check_name(name: &str) -> Result<(), String> {
    let is_allowed = |char: char| char.is_ascii_alphanumeric() || "-_".contains(char);
    if !(1..=MAX_NAME).contains(&name.len()) || !name.chars().all(is_allowed) {
        Err(format!("a caller's name has 1 to {MAX_NAME} letters, digits, '-' and '_'"))
    } else if name == ANONYMOUS {
        Err("this name is reserved: the section [anonymous] is for calls without credentials"
            .into())
    } else if name.starts_with(token::PREFIX) {
        Err("a caller's name is logged, so it must not begin like a token".to_owned())
    } else {
        Ok(())
    }
}
