//! Other ways to write five fields: `@daily`, `0/5`, `?` and `CRON_TZ=`.
//!
//! They are rewritten before a schedule is stored, so that a new spelling needs no new level.

use super::interval;

const MACROS: [(&str, &str); 7] = [
    ("@hourly", "0 * * * *"),
    ("@daily", "0 0 * * *"),
    ("@midnight", "0 0 * * *"),
    ("@weekly", "0 0 * * 0"),
    ("@monthly", "0 0 1 * *"),
    ("@yearly", "0 0 1 1 *"),
    ("@annually", "0 0 1 1 *"),
];

/// The highest value of each field.
const HIGHEST: [u8; 5] = [59, 23, 31, 12, 7];

/// Splits off the zone that an expression begins with.
pub(super) fn split_zone(cron: &str) -> (Option<&str>, &str) {
    let text = cron.trim_ascii_start();
    let Some(rest) = ["CRON_TZ=", "TZ="].iter().find_map(|name| text.strip_prefix(name)) else {
        return (None, cron);
    };
    let (zone, rest) = rest.split_once(|it: char| it.is_ascii_whitespace()).unwrap_or((rest, ""));
    (Some(zone), rest.trim_ascii())
}

/// Rewrites an expression. One that needs no rewriting keeps its blanks: it must stay equal to what is stored already.
pub(super) fn plain(cron: &str) -> String {
    if let Some(text) = interval::text_of(cron) {
        return interval::written(text);
    }
    let is_it = |name: &str| name.eq_ignore_ascii_case(cron.trim_ascii());
    if let Some((_, fields)) = MACROS.into_iter().find(|(name, _)| is_it(name)) {
        return fields.to_owned();
    }
    let typed: Vec<&str> = cron.split_ascii_whitespace().collect();
    let fields: Vec<String> = typed.iter().zip(0..HIGHEST.len()).map(plain_field).collect();
    if typed.len() != HIGHEST.len() || fields == typed { cron.to_owned() } else { fields.join(" ") }
}

fn plain_field((text, place): (&&str, usize)) -> String {
    if *text == "?" && matches!(place, 2 | 4) {
        return "*".to_owned();
    }
    let entry = |entry: &str| match entry.split_once('/') {
        Some((first, step)) if !first.contains(['*', '-']) => {
            format!("{first}-{}/{step}", HIGHEST[place])
        }
        _ => entry.to_owned(),
    };
    text.split(',').map(entry).collect::<Vec<_>>().join(",")
}
