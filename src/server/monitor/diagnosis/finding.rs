//! What the diagnosis finds.

use std::fmt;

use crate::net::proto;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Severity {
    /// Calls or pushes are refused, or data is lost.
    Critical,
    /// Somebody should act or watch.
    Warning,
    Note,
    Ok,
}

impl Severity {
    pub(super) const fn word(self) -> &'static str {
        match self {
            Self::Critical => "critical",
            Self::Warning => "warning",
            Self::Note => "note",
            Self::Ok => "ok",
        }
    }
}

/// monitor.proto explains the fields, and lists the kinds.
#[derive(Debug)]
pub(crate) struct Finding {
    pub(super) severity: Severity,
    pub(super) kind: &'static str,
    headline: String,
    advice: String,
}

impl Finding {
    pub(super) fn new(
        severity: Severity,
        kind: &'static str,
        headline: impl Into<String>,
        advice: impl Into<String>,
    ) -> Self {
        Self { severity, kind, headline: headline.into(), advice: advice.into() }
    }

    /// The same with more sentences of advice.
    pub(super) fn and(mut self, sentences: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        for sentence in sentences {
            if !self.advice.is_empty() {
                self.advice.push(' ');
            }
            self.advice.push_str(sentence.as_ref());
        }
        self
    }
}

/// As a paragraph.
impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let blank = if self.advice.is_empty() { "" } else { " " };
        write!(f, "{}.{blank}{}", self.headline, self.advice)
    }
}

impl From<Finding> for proto::Finding {
    fn from(Finding { severity, kind, headline, advice }: Finding) -> Self {
        Self { severity: severity.word().to_owned(), kind: kind.to_owned(), headline, advice }
    }
}
