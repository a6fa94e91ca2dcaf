//! `@every 10s`: an interval in place of five fields. It fires at its multiples since 1970, so no start has to be stored, and
//! neither a zone nor a deploy shifts it.

use crate::model::durations;
use crate::model::operation::work::limits::MAX_AHEAD;

const WORD: &str = "@every";
/// The units in their order, each with its milliseconds.
const UNITS: [(char, u64); 3] = [('h', 3_600_000), ('m', 60_000), ('s', 1_000)];

/// What follows `@every`, if the expression begins with that.
pub(super) fn text_of(cron: &str) -> Option<&str> {
    let (word, rest) = cron.trim_ascii().split_at_checked(WORD.len())?;
    word.eq_ignore_ascii_case(WORD).then(|| rest.trim_ascii())
}

/// The expression for such a text, as it is stored: in whole hours, minutes and seconds. A text that is no such duration stays as
/// it is, and [`parse`] refuses it.
pub(super) fn written(text: &str) -> String {
    match durations::parse(text) {
        Ok(length) if parse(text).is_err() && length.subsec_nanos() == 0 => {
            let seconds = length.as_secs();
            let parts = [(seconds / 3_600, 'h'), (seconds / 60 % 60, 'm'), (seconds % 60, 's')];
            let parts = parts.into_iter().filter(|(count, _)| *count > 0);
            let text: String = parts.map(|(count, unit)| format!("{count}{unit}")).collect();
            format!("{WORD} {text}")
        }
        _ => format!("{WORD} {text}"),
    }
}

/// Reads a stored text such as `1h30m` as milliseconds, or says what is wrong with it.
pub(super) fn parse(text: &str) -> Result<u64, String> {
    let (mut rest, mut length) = (text, 0_u64);
    for (unit, milliseconds) in UNITS {
        if let Some((count, after)) = rest.split_once(unit)
            && count.bytes().all(|byte| byte.is_ascii_digit())
            && let Ok(count) = count.parse::<u64>()
        {
            (rest, length) = (after, length.saturating_add(count.saturating_mul(milliseconds)));
        }
    }
    if rest.is_empty() && (1..=MAX_AHEAD).contains(&length) {
        return Ok(length);
    }
    Err("has an invalid interval: give numbers with units that make whole seconds, from 1 s to 366 days, as in '@every 10s', '@every 1h30m' or '@every 7d'"
        .to_owned())
}
