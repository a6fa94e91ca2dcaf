//! The five classic fields. The library reads more, such as `L` and `#`. What is accepted once must be kept, so those are refused.

use croner::parser::CronParser;
use croner::{Cron, Weekday};

use crate::operation::work::limits::MAX_CRON;

struct Field {
    name: &'static str,
    values: &'static str,
    /// How many different values it has.
    count: u16,
    /// Whether its values have names of three letters.
    has_names: bool,
}

const FIELDS: [Field; 5] = [
    Field { name: "minute", values: "0 to 59", count: 60, has_names: false },
    Field { name: "hour", values: "0 to 23", count: 24, has_names: false },
    Field { name: "day of month", values: "1 to 31", count: 31, has_names: false },
    Field { name: "month", values: "1 to 12 or JAN to DEC", count: 12, has_names: true },
    Field { name: "day of week", values: "0 to 7 or SUN to SAT", count: 7, has_names: true },
];

/// Reads an expression, or says what is wrong with it.
pub(super) fn parse(cron: &str) -> Result<Cron, String> {
    if cron.len() > MAX_CRON {
        return Err(format!("is longer than {MAX_CRON} bytes"));
    }
    let texts: Vec<&str> = cron.split_ascii_whitespace().collect();
    if texts.len() != FIELDS.len() {
        return Err(format!(
            "needs 5 fields, not {}: minute, hour, day of month, month and day of week, as in '30 2 * * MON-FRI'",
            texts.len()
        ));
    }
    for (field, text) in FIELDS.iter().zip(&texts) {
        field.check(text)?;
    }
    match CronParser::new().parse(&texts.join(" ")) {
        Ok(cron) if occurs(&cron) => Ok(cron),
        Ok(_) => Err("never occurs: none of its months has such a day".to_owned()),
        Err(_) => Err(FIELDS[first_wrong(&texts)].refusal()),
    }
}

impl Field {
    /// Refuses what the library would accept.
    fn check(&self, text: &str) -> Result<(), String> {
        let is_classic = |word: &str| {
            let is_name = word.len() == 3 && word.bytes().all(|byte| byte.is_ascii_alphabetic());
            word == "*"
                || word.bytes().all(|byte| byte.is_ascii_digit())
                || self.has_names && is_name
        };
        if !text.split([',', '-', '/']).all(is_classic) {
            return Err(self.refusal());
        }
        // `*/90` looks like every 90 minutes, but would fire each hour.
        let mut steps = text.split(',').filter_map(|part| part.split_once('/')?.1.parse().ok());
        if steps.any(|step: u16| step > self.count) {
            let Self { name, count, .. } = self;
            return Err(format!(
                "has a step above {count} for the {name}: a step counts only within its field"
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

/// The place of the first field that the library refuses by itself.
fn first_wrong(texts: &[&str]) -> usize {
    let is_wrong = |place: &usize| {
        let mut alone = ["*"; 5];
        alone[*place] = texts[*place];
        CronParser::new().parse(&alone.join(" ")).is_err()
    };
    (0..texts.len()).find(is_wrong).unwrap_or(0)
}

/// Whether it names a day of a leap year. The library would search for thousands of years.
fn occurs(cron: &Cron) -> bool {
    let names = |month: u32, day: u32| {
        let mut weekdays = (0..7).map(Weekday::from_days_from_sunday);
        weekdays.any(|weekday| cron.pattern.day_match(2024, month, day, weekday).unwrap_or(false))
    };
    let mut months = (1..=12).filter(|month| cron.pattern.month_match(*month).unwrap_or(false));
    months.any(|month| (1..=31).any(|day| names(month, day)))
}
