//! Rights, and the queues or topics on which a caller has them.

use std::collections::BTreeSet;
use std::io::Write as _;

use crate::core::jobs::queue::Pattern;
use crate::model::operation::Name;
use crate::model::operation::work::limits::MAX_NAME;

/// What a call can need. No right on queues implies another, but `Read` allows all that `Monitor` does.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Right {
    /// Add items, and create the queue.
    Push,
    /// Take items, and finish them or give them back.
    Work,
    /// Look at items.
    Read,
    /// Change settings, remove and retry items, delete the queue.
    Manage,
    /// Send signals to jobs.
    Signal,
    /// See counts, ages and rates, but nothing that a job holds.
    Monitor,
    /// Any of the six: know that the queue exists.
    Any,
    /// Any of them but `Monitor`.
    OnJobs,
    /// `Monitor` or `Read`.
    Figures,
    /// `Read` or `Work`: what became of a child.
    Outcomes,
    /// Publish to a topic.
    Publish,
    /// Have a queue get a topic's items.
    Subscribe,
    /// Make backups.
    Backup,
    /// Everything.
    Admin,
}

impl Right {
    /// The rights that are granted by name: six on queues, and two on topics.
    pub(crate) const BY_NAME: [Self; 8] = [
        Self::Push,
        Self::Work,
        Self::Manage,
        Self::Signal,
        Self::Read,
        Self::Monitor,
        Self::Publish,
        Self::Subscribe,
    ];

    /// What it is granted on: `queue` or `topic`.
    pub(crate) fn subject(self) -> &'static str {
        if matches!(self, Self::Publish | Self::Subscribe) { "topic" } else { "queue" }
    }

    /// Its word in the callers file and in errors.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Push => "push",
            // A worker of 0.6.0 waits for `work`, but lets its job die for any other right.
            Self::Work | Self::Outcomes => "work",
            Self::Read => "read",
            Self::Monitor | Self::Figures => "monitor",
            Self::Manage => "manage",
            Self::Signal => "signal",
            Self::Publish => "publish",
            Self::Subscribe => "subscribe",
            Self::Any | Self::OnJobs => "any",
            Self::Backup => "backup",
            Self::Admin => "admin",
        }
    }
}

/// A right that a caller lacks.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Missing {
    pub right: Right,
    /// The queue's name, or `*` if the call needs the right on all queues. For a right on topics, the topic or the pattern.
    pub queue: String,
}

impl Missing {
    /// The right on this queue.
    pub(crate) fn on(queue: &str, right: Right) -> Self {
        Self { right, queue: queue.to_owned() }
    }
}

/// Checks that a right can be granted on this name or prefix.
///
/// # Errors
/// Says why not.
pub(crate) fn check_pattern(pattern: &str) -> Result<(), String> {
    Grant::default().add(pattern)
}

/// The queues or topics on which a caller has one right.
#[derive(Default, Debug)]
pub(super) struct Grant {
    names: BTreeSet<Box<str>>,
    prefixes: BTreeSet<Box<str>>,
}

impl Grant {
    /// Adds a name, or a prefix followed by `*`.
    ///
    /// # Errors
    /// Says why it is neither, without quoting it.
    pub(super) fn add(&mut self, pattern: &str) -> Result<(), String> {
        let (set, text) = match pattern.strip_suffix('*') {
            Some(prefix) => (&mut self.prefixes, prefix),
            None => (&mut self.names, pattern),
        };
        if text.contains('*') {
            return Err("* is allowed only at the end of a name".to_owned());
        }
        if pattern.is_empty() || text.len() > MAX_NAME {
            return Err(format!("the name of a queue or a topic has 1 to {MAX_NAME} bytes"));
        }
        set.insert(text.into());
        Ok(())
    }

    pub(super) fn covers(&self, queue: &str) -> bool {
        self.names.contains(queue) || self.covers_prefix(queue)
    }

    /// Whether it covers every name that begins with this.
    pub(super) fn covers_prefix(&self, begins: &str) -> bool {
        self.prefixes.iter().any(|prefix| begins.starts_with(&**prefix))
    }

    pub(super) fn covers_all(&self) -> bool {
        self.prefixes.contains("")
    }

    pub(super) fn patterns(&self) -> impl Iterator<Item = Pattern<'_>> {
        let names = self.names.iter().map(|name| Pattern::Name(name));
        names.chain(self.prefixes.iter().map(|prefix| Pattern::Prefix(prefix)))
    }
}

/// A buffer for the longest label in decimal.
pub(super) type Digits = [u8; 20];

/// A queue's name as text. This is on the path of every call by id, so it does not allocate.
pub(super) fn text_of<'a>(name: &'a Name, digits: &'a mut Digits) -> &'a str {
    match name {
        Name::Text(text) => text,
        Name::Label(label) => {
            let mut rest = &mut digits[..];
            write!(rest, "{label}").expect("every label fits");
            let length = size_of::<Digits>() - rest.len();
            str::from_utf8(&digits[..length]).expect("digits are text")
        }
    }
}
