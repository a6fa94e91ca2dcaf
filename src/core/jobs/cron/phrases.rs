//! The cron for a phrase such as "every hour", to show in its refusal. Phrases are not accepted: "every 2 hours" does not say
//! when they begin.

use super::interval;

const WEEKDAYS: [&str; 7] =
    ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];

/// The expression that a phrase most likely means, if there is one.
pub(super) fn cron_for(phrase: &str) -> Option<String> {
    let phrase = phrase.trim().to_ascii_lowercase();
    let (period, time) = match phrase.split_once(" at ") {
        Some((period, time)) => (period, Some(time_of_day(time.trim())?)),
        None => (phrase.as_str(), None),
    };
    let period = period.trim_start_matches('@').trim_start_matches("every").trim();
    let unit = period.trim_start_matches(|it: char| it.is_ascii_digit());
    let count = &period[..period.len() - unit.len()];
    let count: u32 = if count.is_empty() { 1 } else { count.parse().ok()? };
    // A step starts again with each hour or day, so only a divisor gives even gaps.
    let step = |whole: u32| match count {
        1 => Some("*".to_owned()),
        _ => whole.is_multiple_of(count).then(|| format!("*/{count}")),
    };
    let every = |factor: u64, unit: char| {
        let text = format!("{}{unit}", u64::from(count) * factor);
        interval::parse(&text).is_ok().then(|| interval::written(&text))
    };
    let days = match (unit.trim().trim_end_matches('s'), time) {
        // Milliseconds, not the plural of `m`.
        _ if unit.trim() == "ms" => return None,
        ("" | "sec" | "second", None) if !unit.is_empty() => return every(1, 's'),
        ("m" | "min" | "minute", None) => {
            return step(60).map(|step| format!("{step} * * * *")).or_else(|| every(1, 'm'));
        }
        ("h" | "hour" | "hourly", None) => {
            return step(24).map(|step| format!("0 {step} * * *")).or_else(|| every(1, 'h'));
        }
        ("d" | "day", None) if count != 1 => return every(24, 'h'),
        _ if count != 1 => return None,
        ("d" | "day" | "daily" | "night" | "nightly" | "midnight", _) => "* * *".to_owned(),
        ("weekday", _) => "* * MON-FRI".to_owned(),
        ("week" | "weekly", _) => "* * SUN".to_owned(),
        ("month" | "monthly", _) => "1 * *".to_owned(),
        ("year" | "yearly" | "annually", _) => "1 1 *".to_owned(),
        (name, _) => {
            let day = WEEKDAYS.iter().find(|day| name.len() >= 3 && day.starts_with(name))?;
            format!("* * {}", day[..3].to_ascii_uppercase())
        }
    };
    let (hour, minute) = time.unwrap_or_default();
    Some(format!("{minute} {hour} {days}"))
}

/// The hour and minute of `17:30`, `5pm` or `noon`.
fn time_of_day(text: &str) -> Option<(u8, u8)> {
    let text = match text {
        "midnight" => "0",
        "noon" => "12",
        other => other,
    };
    let clock = text.trim_end_matches(['a', 'p', 'm']);
    let (hour, minute) = clock.trim().split_once(':').unwrap_or_else(|| (clock.trim(), "0"));
    let (hour, minute): (u8, u8) = (hour.parse().ok()?, minute.parse().ok()?);
    let hour = match &text[clock.len()..] {
        "" if hour < 24 => hour,
        "am" if hour <= 12 => hour % 12,
        "pm" if hour <= 12 => hour % 12 + 12,
        _ => return None,
    };
    (minute < 60).then_some((hour, minute))
}
