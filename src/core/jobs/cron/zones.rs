//! Time zones by name, and advice on abbreviations: most are no zone, and some are one without summer time.

use jiff::tz::{TimeZone, TimeZoneDatabase};

/// Abbreviations, and the zone that most of their users live in.
const CITIES: [(&[&str], &str); 11] = [
    (&["ET", "EST", "EDT"], "America/New_York"),
    (&["CT", "CST", "CDT"], "America/Chicago"),
    (&["MT", "MST", "MDT"], "America/Denver"),
    (&["PT", "PST", "PDT"], "America/Los_Angeles"),
    (&["GMT", "BST"], "Europe/London"),
    (&["CEST"], "Europe/Berlin"),
    (&["EEST"], "Europe/Athens"),
    (&["IST"], "Asia/Kolkata"),
    (&["JST"], "Asia/Tokyo"),
    (&["AEST", "AEDT"], "Australia/Sydney"),
    (&["NZST", "NZDT"], "Pacific/Auckland"),
];

fn city(abbreviation: &str) -> Option<&'static str> {
    let is_it = |name: &&str| name.eq_ignore_ascii_case(abbreviation);
    CITIES.iter().find(|(names, _)| names.iter().any(is_it)).map(|(_, city)| *city)
}

/// The zone of this name, or why there is none. An empty name is UTC.
pub(super) fn find(name: &str) -> Result<TimeZone, String> {
    let known = TimeZoneDatabase::bundled().get(if name.is_empty() { "UTC" } else { name });
    known.ok().filter(|zone| !zone.is_unknown()).ok_or_else(|| {
        let example = city(name).unwrap_or("Europe/Berlin");
        format!("is not a known time zone: use a name such as UTC or {example}")
    })
}

/// Why a known zone may not be what its user means: the rest of a sentence that begins with its name.
pub(crate) fn zone_warning(name: &str) -> Option<String> {
    let lower = name.to_ascii_lowercase();
    let (problem, city) = match lower.strip_prefix("etc/gmt").map(str::as_bytes) {
        Some([b'+', b'1'..=b'9', ..]) => (", and is behind UTC", "America/New_York"),
        Some([b'-', b'1'..=b'9', ..]) => (", and is ahead of UTC", "Europe/Berlin"),
        _ => ("", city(name)?),
    };
    Some(format!(
        "has no summer time{problem}: to follow local clocks, name a city, such as {city}"
    ))
}
