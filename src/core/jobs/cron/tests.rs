use jiff::tz::TimeZoneDatabase;

use super::*;
use crate::test_tools::Random;

const MINUTE: u64 = 60_000;
const DAY: u64 = 24 * 60 * MINUTE;

fn at(text: &str) -> u64 {
    text.parse::<Timestamp>().unwrap().as_millisecond() as u64
}

fn assert_fires(cron: &str, zone: &str, after: &str, expected: &[&str]) {
    let table = Timetable::new(cron, zone).unwrap();
    let mut due = table.first_after(at(after));
    for time in expected {
        assert_eq!(due.time, at(time), "{cron} in {zone}: {time}");
        due = table.firing(due, due.time).1;
    }
}

#[test]
fn a_skipped_time_fires_at_the_end_of_the_gap_and_a_repeated_one_once() {
    let (spring, autumn) = ("2026-03-29T00:00+01", "2026-10-25T01:40+02");
    let berlin = |cron, after, times| assert_fires(cron, "Europe/Berlin", after, times);
    berlin("15,30 2 * * *", spring, &["2026-03-29T03:00+02", "2026-03-30T02:15+02"]);
    berlin("30 2 * * *", autumn, &["2026-10-25T02:30+02", "2026-10-26T02:30+01"]);
    berlin("30 * * * *", autumn, &["2026-10-25T02:30+02", "2026-10-25T02:30+01"]);
}

#[test]
fn an_interval_fires_at_its_multiples_in_any_zone() {
    let times = ["2026-03-29T00:00Z", "2026-03-29T01:30Z", "2026-03-29T03:00Z"];
    for zone in ["UTC", "Europe/Berlin", "Asia/Kathmandu"] {
        assert_fires("@every 1h30m", zone, "2026-03-28T23:59:59.999Z", &times);
    }
    let (table, mut random) = (Timetable::new("@every 7s", "").unwrap(), Random::new(4));
    for _ in 0..1_000 {
        let now = 7_000 + random.of_any_length(45);
        let (fired, next) = table.firing(table.first_after(0), now);
        assert_eq!((fired, next.time), (now - now % 7_000, fired + 7_000));
    }
    assert_eq!(table.first_after(u64::MAX), NEVER);
}

#[test]
fn a_day_of_the_month_or_of_the_week_is_enough() {
    let times = ["2026-01-09T00:00Z", "2026-01-13T00:00Z", "2026-01-16T00:00Z"];
    assert_fires("0 0 13 jan Fri", "", "2026-01-03T00:00Z", &times);
    assert_fires("0 0 * * 7", "UTC", "2026-01-03T00:00Z", &["2026-01-04T00:00Z"]);
    assert_fires("0 0 29 2 *", "UTC", "2096-03-01T00:00Z", &["2104-02-29T00:00Z"]);
}

#[test]
fn a_day_field_that_begins_with_a_star_needs_the_other_one_too() {
    let fires = |cron, times| assert_fires(cron, "", "2026-01-01T12:00Z", times);
    fires("0 0 1-7 * */7", &["2026-01-04T00:00Z", "2026-02-01T00:00Z", "2026-03-01T00:00Z"]);
    fires("0 0 */2 * MON", &["2026-01-05T00:00Z", "2026-01-19T00:00Z", "2026-02-09T00:00Z"]);
}

#[test]
fn days_count_from_the_beginning_or_the_end_of_a_month() {
    let fires = |cron, times| assert_fires(cron, "", "2028-01-20T00:00Z", times);
    fires("0 0 1,L * *", &["2028-01-31T00:00Z", "2028-02-01T00:00Z", "2028-02-29T00:00Z"]);
    fires("0 0 * * mon#1", &["2028-02-07T00:00Z", "2028-03-06T00:00Z"]);
    for cron in ["0 0 * * 5L", "0 0 * * FRIL", "0 0 * * fri#l"] {
        fires(cron, &["2028-01-28T00:00Z", "2028-02-25T00:00Z"]);
    }
    // Only without 29 February is the 22nd in the last week.
    fires("0 0 */21 2 5L", &["2030-02-22T00:00Z"]);
}

#[test]
fn a_time_of_the_earlier_rule_does_not_fire_and_hides_none() {
    // Release 0.3.0 reads `0 0 1-7 * */7` like this.
    let stored = Timetable::new("0 0 1-7 * 0", "").unwrap().first_after(at("2026-01-01T12:00Z"));
    assert_eq!(stored.time, at("2026-01-02T00:00Z"));
    let table = Timetable::new("0 0 1-7 * */7", "").unwrap();
    let (sunday, next) = (at("2026-01-04T00:00Z"), at("2026-02-01T00:00Z"));
    for (now, expected) in [
        (stored.time, (0, sunday)),
        (sunday - 1, (0, sunday)),
        (sunday, (sunday, next)),
        (sunday + 9 * DAY, (sunday, next)),
    ] {
        let (fired, next) = table.firing(stored, now);
        assert_eq!((fired, next.time), expected);
    }
}

#[test]
fn other_spellings_become_plain_fields() {
    for (typed, zone, stored) in [
        (" 0  3 * * 1-5/2", "", (" 0  3 * * 1-5/2", "UTC")),
        (" @Daily ", "Asia/Tokyo", ("0 0 * * *", "Asia/Tokyo")),
        ("0/5 1,2/6 1/2 FEB/3 MON/2", "", ("0-59/5 1,2-23/6 1-31/2 FEB-12/3 MON-7/2", "UTC")),
        (" @Every  8784h ", "", ("@every 8784h", "UTC")),
        ("@every 300d", "", ("@every 7200h", "UTC")),
        ("@every 1 week 90 sec", "", ("@every 168h1m30s", "UTC")),
        ("@every 1.5H", "", ("@every 1h30m", "UTC")),
        ("TZ=Asia/Tokyo @every 90s", "", ("@every 90s", "Asia/Tokyo")),
        ("0 0 ? * MON", "", ("0 0 * * MON", "UTC")),
        ("CRON_TZ=Asia/Tokyo  @weekly", "", ("0 0 * * 0", "Asia/Tokyo")),
        ("TZ=Asia/Tokyo 0 3 * * *", "Asia/Tokyo", ("0 3 * * *", "Asia/Tokyo")),
    ] {
        let (cron, zone) = normalize(typed, zone).unwrap();
        assert_eq!((&*cron, &*zone), stored);
    }
    assert!(normalize("TZ=Asia/Tokyo 0 3 * * *", "UTC").unwrap_err().why.contains("differs"));
    // What is stored must fit an operation.
    let grows = format!("{}0/5 * * * *", "0/5,".repeat(40));
    assert!(normalize(&grows, "").unwrap_err().why.contains("longer than 200"));
}

#[test]
fn a_phrase_is_refused_with_its_cron() {
    for (phrase, cron) in [
        ("every hour", "0 * * * *"),
        ("Every 15 minutes", "*/15 * * * *"),
        ("every 6h", "0 */6 * * *"),
        ("every 10 seconds", "@every 10s"),
        ("every second", "@every 1s"),
        ("every 7 minutes", "@every 7m"),
        ("every 2 days", "@every 48h"),
        ("daily", "0 0 * * *"),
        ("every day at 5 pm", "0 17 * * *"),
        ("every weekday at 12:30am", "30 0 * * MON-FRI"),
        ("every Tuesday at noon", "0 12 * * TUE"),
        ("monthly", "0 0 1 * *"),
    ] {
        assert_eq!(
            normalize(phrase, "").unwrap_err().why,
            format!("is a phrase: write it as '{cron}'")
        );
    }
    let (mut random, mut advised) = (Random::new(3), 0);
    let words =
        ["every ", "@", "0", "2", "60", "m", "s", "h", "day", "sun", " at ", ":", "pm", " ", "é"];
    for _ in 0..50_000 {
        let phrase: String =
            (0..=random.below(5)).map(|_| words[random.index(words.len())]).collect();
        if let Some(cron) = phrases::cron_for(&phrase) {
            advised += 1;
            assert!(normalize(&cron, "").is_ok(), "{phrase}: {cron}");
        }
    }
    assert!(advised > 500, "{advised}");
}

#[test]
fn a_local_time_fires_once_though_two_databases_disagree() {
    let due =
        Timetable::new("0 9 * * *", "Etc/GMT-2").unwrap().first_after(at("2026-05-01T00:00Z"));
    let other = Timetable::new("0 9 * * *", "Etc/GMT-1").unwrap();
    for now in [due.time, due.time + 90 * MINUTE] {
        let (fired, next) = other.firing(due, now);
        assert_eq!((fired, next.time), (due.time, at("2026-05-02T09:00+01")));
    }
}

#[test]
fn a_refusal_names_the_field_and_the_mistake() {
    for (cron, why) in [
        ("", "needs 5 fields, not 0"),
        ("@reboot", "needs 5 fields, not 1"),
        ("every 7 weeks", "needs 5 fields, not 3"),
        ("@every", "has an invalid interval"),
        ("@every 10", "has an invalid interval"),
        ("@every 0s", "has an invalid interval"),
        ("@every +5s", "has an invalid interval"),
        ("@every 500ms", "has an invalid interval"),
        ("@every 1.5s", "has an invalid interval"),
        ("@every 1M", "has an invalid interval"),
        ("@every 367d", "has an invalid interval"),
        ("@every 8784h1s", "has an invalid interval"),
        ("@every 18446744073709551615h1s", "has an invalid interval"),
        (&format!("@every {}1m1s", "0".repeat(200)), "is longer than 200 bytes"),
        ("CRON_TZ=Moon 0 0 * * *", "begins with a name that is not a known time zone"),
        ("CRON_TZ=Asia/Tokyo", "needs 5 fields, not 0"),
        ("/5 * * * *", "has an invalid minute"),
        ("60/5 * * * *", "has an invalid minute"),
        ("0 0 0 * * *", "needs 5 fields, not 6"),
        ("60 * * * *", "has an invalid minute: use 0 to 59"),
        ("*/0 * * * *", "has an invalid minute"),
        ("*/90 * * * *", "has a step above 60 for the minute"),
        ("* 22-2 * * *", "has an invalid hour"),
        ("* 1,,2 * * *", "has an invalid hour"),
        ("* L * * *", "has an invalid hour"),
        ("* * 15W * *", "has an invalid day of month"),
        ("* * L-2 * *", "has an invalid day of month"),
        ("* * * MON *", "has an invalid month"),
        ("* * * * 5#6", "has an invalid day of week"),
        ("* * * * 1-5#2", "has an invalid day of week"),
        ("* * * * L", "has an invalid day of week"),
        ("0 0 30 2 */2", "never occurs"),
        ("0 0 */20 * MON#2", "never occurs"),
        ("* * * * +MON", "has an invalid day of week"),
        ("0 0 30,31 2 *", "never occurs"),
        (&"1,".repeat(101), "is longer than 200 bytes"),
    ] {
        let invalid = normalize(cron, "").unwrap_err();
        assert!(invalid.field == "cron" && invalid.why.starts_with(why), "{cron}: {invalid:?}");
    }
    for zone in ["Mars/Olympus", "Etc/Unknown", "+01:00", "../UTC"] {
        assert_eq!(normalize("* * * * *", zone).unwrap_err().field, "time_zone", "{zone}");
    }
}

#[test]
fn junk_is_refused_or_has_a_next_time() {
    let mut random = Random::new(1);
    let mut accepted = 0;
    for _ in 0..20_000 {
        let mut cron = b"*/15 1-5,22 29 FEB-dec MON-FRI/2".to_vec();
        for _ in 0..=random.below(3) {
            let (place, letters) = (random.index(cron.len()), b"0123456789*,-/ LW#?+@\xff");
            match random.below(3) {
                0 => drop(cron.remove(place)),
                _ => cron[place] = letters[random.index(letters.len())],
            }
        }
        if let Ok((cron, zone)) = normalize(&String::from_utf8_lossy(&cron), "Pacific/Apia") {
            assert_eq!(normalize(&cron, &zone), Ok((cron.clone(), zone.clone())));
            let table = Timetable::new(&cron, &zone).unwrap();
            accepted += 1;
            let now = random.of_any_length(45);
            let (fired, next) = table.firing(table.first_after(0), now);
            // 29 February falls on a given weekday at least every 40 years.
            assert!(fired <= now && now < next.time && next.time < now + 40 * 366 * DAY);
            assert_eq!(table.first_after(u64::MAX), NEVER);
        }
    }
    assert!(accepted > 500, "{accepted}");
}

/// A field's text, and the values that it stands for.
fn random_field(random: &mut Random, least: u64, most: u64) -> (String, Vec<u64>) {
    let (mut texts, mut values) = (Vec::new(), Vec::new());
    for _ in 0..=random.below(3) {
        // Clocks change in the first hours.
        let span = if random.below(2) == 0 { 4 } else { most - least + 1 };
        let from = least + random.below(span);
        let (to, step) = (from + random.below(most - from + 1), 1 + random.below(4));
        let (text, from, to, step) = match random.below(5) {
            0 => (format!("*/{step}"), least, most, step),
            1 => (format!("{from}-{to}/{step}"), from, to, step),
            _ => (from.to_string(), from, from, 1),
        };
        texts.push(text);
        values.extend((from..=to).step_by(step as usize));
    }
    (texts.join(","), values)
}

#[test]
fn the_times_are_those_of_somebody_who_looks_at_the_clock_each_minute() {
    // Changes of an hour, of half an hour, at midnight, of two hours, and of a whole day.
    let changes = [
        ("Europe/Berlin", "2026-03-29T01:00Z"),
        ("America/New_York", "2026-11-01T06:00Z"),
        ("Australia/Lord_Howe", "2026-04-04T15:00Z"),
        ("Australia/Lord_Howe", "2026-10-03T15:30Z"),
        ("America/Santiago", "2024-09-08T04:00Z"),
        ("America/Havana", "2024-11-03T05:00Z"),
        ("Antarctica/Troll", "2026-10-25T01:00Z"),
        ("Pacific/Apia", "2011-12-30T10:00Z"),
    ];
    let (mut random, mut compared) = (Random::new(2), 0);
    for (name, change) in changes.into_iter().cycle().take(400) {
        let zone = TimeZoneDatabase::bundled().get(name).unwrap();
        let offset = |time: u64| milliseconds(zone.to_offset(whole_second(time as i64).unwrap()));
        assert_ne!(offset(at(change) - 1), offset(at(change)), "{name}");
        let fields = [(0, 59), (0, 23), (1, 31), (0, 6)].map(|(least, most)| {
            match random.below(if most == 6 || most == 31 { 2 } else { 5 }) {
                0 => ("*".to_owned(), (least..=most).collect()),
                _ => random_field(&mut random, least, most),
            }
        });
        let [minutes, hours, days, weekdays] = &fields;
        let cron = format!("{} {} {} * {}", minutes.0, hours.0, days.0, weekdays.0);
        let names = |local: u64| {
            let civil = Offset::UTC.to_datetime(whole_second(local as i64).unwrap());
            let by_month = days.1.contains(&(civil.day() as u64));
            let by_week = weekdays.1.contains(&((local / DAY + 4) % 7));
            let needs_both = days.0.starts_with('*') || weekdays.0.starts_with('*');
            minutes.1.contains(&(civil.minute() as u64))
                && hours.1.contains(&(civil.hour() as u64))
                && if needs_both { by_month && by_week } else { by_month || by_week }
        };
        let is_hourly = (0..24).all(|hour| hours.1.contains(&hour));
        let start = at(change) - DAY;
        let (mut highest, mut times) = (start.saturating_add_signed(offset(start)), Vec::new());
        for time in (start + MINUTE..start + 2 * DAY).step_by(MINUTE as usize) {
            let local = time.saturating_add_signed(offset(time));
            let mut passed = (highest + MINUTE..=local).step_by(MINUTE as usize);
            if if is_hourly { names(local) } else { passed.any(names) } {
                times.push(time);
            }
            highest = highest.max(local);
        }
        let (Some(first), Some(last)) = (times.first(), times.last()) else { continue };
        let table = Timetable::new(&cron, name).unwrap();
        let due = table.first_after(start);
        assert_eq!(due.time, *first, "{cron} in {name}");
        let mut probes: Vec<u64> = times.iter().flat_map(|time| [time - 1, *time]).collect();
        probes.retain(|time| time.abs_diff(at(change)) < DAY / 8);
        probes.extend((0..20).map(|_| at(change) - DAY / 12 + random.below(DAY / 6)));
        for now in probes.into_iter().filter(|now| (first..last).contains(&now)) {
            let place = times.partition_point(|time| *time <= now);
            let (fired, next) = table.firing(due, now);
            assert_eq!([fired, next.time], times[place - 1..=place], "{cron} in {name} at {now}");
            assert_eq!(table.first_after(now).time, next.time, "{cron} in {name} at {now}");
            compared += 1;
        }
    }
    assert!(compared > 10_000, "{compared}");
}
