//! The five fields, with `L` and `#` for days. The library reads more, such as `W`. What is accepted once must be kept, so that is
//! refused.

use croner::parser::CronParser;
use croner::{Cron, Weekday};

struct Field {
    name: &'static str,
    values: &'static str,
    /// How many different values it has.
    count: u16,
    /// Whether its values have names of three letters.
    has_names: bool,
    /// Whether an entry of its list has a form that only this field knows.
    is_special: fn(&str) -> bool,
}

const FIELDS: [Field; 5] = [
    Field::numbers("minute", "0 to 59", 60),
    Field::numbers("hour", "0 to 23", 24),
    Field {
        is_special: is_last_day,
        ..Field::numbers("day of month", "1 to 31, L for the last", 31)
    },
    Field { has_names: true, ..Field::numbers("month", "1 to 12 or JAN to DEC", 12) },
    Field {
        has_names: true,
        is_special: is_nth_weekday,
        ..Field::numbers(
            "day of week",
            "0 to 7 or SUN to SAT, MON#1 for the first, FRI#L for the last",
            7,
        )
    },
];

/// Reads an expression, or says what is wrong with it.
pub(super) fn parse(cron: &str) -> Result<Cron, String> {
    let texts: Vec<&str> = cron.split_ascii_whitespace().collect();
    if texts.len() != FIELDS.len() {
        let advice = match texts[..] {
            [word] if word.starts_with('@') => {
                "; or one of @hourly, @daily, @weekly, @monthly and @yearly; or an interval, as in '@every 10s'"
            }
            [_, _, _, _, _, _, ..] => {
                "; leave out seconds, years and commands. For seconds, write an interval, as in '@every 10s'"
            }
            _ => "",
        };
        return Err(format!(
            "needs 5 fields, not {}: minute, hour, day of month, month and day of week, as in '30 2 * * MON-FRI'{advice}",
            texts.len()
        ));
    }
    for (field, text) in FIELDS.iter().zip(&texts) {
        field.check(text)?;
    }
    // As in crontab, one day field is enough only if neither begins with a star.
    let needs_both = texts[2].starts_with('*') || texts[4].starts_with('*');
    match CronParser::builder().dom_and_dow(needs_both).build().parse(&texts.join(" ")) {
        Ok(cron) if occurs(&cron) => Ok(cron),
        Ok(_) => Err("never occurs: none of its months has such a day".to_owned()),
        Err(_) => Err(FIELDS[first_wrong(&texts)].refusal()),
    }
}

impl Field {
    const fn numbers(name: &'static str, values: &'static str, count: u16) -> Self {
        Self { name, values, count, has_names: false, is_special: |_| false }
    }

    /// Refuses what the library would accept.
    fn check(&self, text: &str) -> Result<(), String> {
        let is_classic = |word: &str| {
            let is_name = word.len() == 3 && word.bytes().all(|byte| byte.is_ascii_alphabetic());
            word == "*"
                || word.bytes().all(|byte| byte.is_ascii_digit())
                || self.has_names && is_name
        };
        let is_known =
            |entry: &str| (self.is_special)(entry) || entry.split(['-', '/']).all(is_classic);
        if !text.split(',').all(is_known) {
            return Err(self.refusal());
        }
        // `*/90` looks like every 90 minutes, but would fire each hour.
        let mut steps = text.split(',').filter_map(|part| part.split_once('/')?.1.parse().ok());
        if steps.any(|step: u16| step > self.count) {
            let Self { name, count, .. } = self;
            return Err(format!(
                "has a step above {count} for the {name}: a step counts only within its field. Write an interval instead, as in '@every 90m'"
            ));
        }
        Ok(())
    }

    fn refusal(&self) -> String {
        format!(
            "has an invalid {}: use {}, *, a list (1,3), a rising range (1-5) or a step (*/2, 1-5/2)",
            self.name, self.values
        )
    }
}

fn is_last_day(entry: &str) -> bool {
    entry.eq_ignore_ascii_case("L")
}

/// `MON#1` is the first Monday of a month, and `5L` or `FRI#L` its last Friday. The library checks the values.
fn is_nth_weekday(entry: &str) -> bool {
    let (day, nth) = match entry.split_once('#') {
        Some(parts) => parts,
        None => (entry.strip_suffix(['L', 'l']).unwrap_or_default(), "L"),
    };
    let is_number = matches!(day.as_bytes(), [b'0'..=b'9']);
    let is_name = day.len() == 3 && day.bytes().all(|byte| byte.is_ascii_alphabetic());
    (is_number || is_name) && nth.len() == 1
}

/// The place of the first field that the library refuses by itself.
fn first_wrong(texts: &[&str]) -> usize {
    let is_wrong = |place: &usize| {
        let mut alone = ["*"; 5];
        alone[*place] = texts[*place];
        CronParser::new().parse(&alone.join(" ")).is_err()
    };
    (0..texts.len()).find(is_wrong).unwrap_or(0)
}

/// Whether it names any day. The library would search for thousands of years.
fn occurs(cron: &Cron) -> bool {
    let names = |month: u32, day: u32| {
        let mut weekdays = (0..7).map(Weekday::from_days_from_sunday);
        // February's last week differs in a leap year.
        weekdays.any(|weekday| {
            let names_in =
                |year| cron.pattern.day_match(year, month, day, weekday).unwrap_or(false);
            names_in(2024) || names_in(2025)
        })
    };
    let mut months = (1..=12).filter(|month| cron.pattern.month_match(*month).unwrap_or(false));
    months.any(|month| (1..=31).any(|day| names(month, day)))
}
