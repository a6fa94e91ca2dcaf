//! A rate as people type it: `10/s`, `100/min`, `1/10s`, `500/day`.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use super::options::format_length;
use crate::cli::flags::arguments::duration;
use crate::model::operation::work::limits::HOUR;
use crate::net::proto;

const EXPECTED: &str =
    "expected a whole number and a period, such as 10/s, 100/min, 1/10s or 500/day; or 0";
/// The periods that are sent as so many in an hour, which every release with policies knows.
const HOURLY: [u32; 3] = [1, 60, HOUR];

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Rate {
    /// 0 for no limit.
    count: u32,
    seconds: u64,
    /// 0 for none.
    burst: u32,
}

impl From<proto::Rate> for Rate {
    fn from(proto::Rate { count, period, burst }: proto::Rate) -> Self {
        Self { count, seconds: period.and_then(proto::length).unwrap_or_default().as_secs(), burst }
    }
}

impl From<Rate> for proto::Rate {
    fn from(Rate { count, seconds, burst }: Rate) -> Self {
        Self { count, period: Duration::from_secs(seconds).try_into().ok(), burst }
    }
}

/// Turns a policy's rate into `max_per_hour` if that says the same.
pub(super) fn prefer_hourly(policy: &mut proto::Policy) {
    policy.max_per_hour =
        policy.rate.filter(|it| it.burst == 0).and_then(|it| Rate::from(it).per_hour());
    policy.rate = policy.rate.filter(|_| policy.max_per_hour.is_none());
}

impl Rate {
    /// With the shortest unit that keeps it exact.
    pub(super) fn of_hour(count: u32) -> Self {
        let is_exact = |seconds: &u32| count.is_multiple_of(HOUR / seconds);
        let seconds = HOURLY.into_iter().find(is_exact).unwrap_or(HOUR);
        Self { count: count / (HOUR / seconds), seconds: seconds.into(), burst: 0 }
    }

    fn per_hour(self) -> Option<u32> {
        let seconds =
            HOURLY.into_iter().find(|it| self.count == 0 || self.seconds == u64::from(*it));
        self.count.checked_mul(HOUR / seconds?)
    }
}

impl FromStr for Rate {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (count, period) = match text {
            "0" => ("0", "s"),
            _ => text.split_once('/').ok_or(EXPECTED)?,
        };
        let (count, period) = (count.trim(), period.trim());
        if count.contains('.') {
            return Err("the count must be a whole number: for 0.5/s, write 1/2s".to_owned());
        }
        let count: u64 = count.parse().map_err(|_| EXPECTED)?;
        let count = count.try_into().map_err(|_| format!("at most {} in a period", u32::MAX))?;
        if period.ends_with('M') {
            return Err("M can mean minutes or months: write 100/min, or 100/30d".to_owned());
        }
        let one = if period.starts_with(char::is_alphabetic) { "1" } else { "" };
        let period = duration(&format!("{one}{period}")).map_err(|_| EXPECTED)?;
        if period.is_zero() || period.subsec_nanos() > 0 {
            return Err("the period must be whole seconds: for 1/100ms, write 10/s".to_owned());
        }
        Ok(Self { count, seconds: period.as_secs(), burst: 0 })
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let period = format_length(Duration::from_secs(self.seconds));
        let unit = period.strip_prefix('1').filter(|unit| unit.len() == 1);
        write!(out, "{}/{}", self.count, unit.unwrap_or(&period))?;
        if self.burst > 0 { write!(out, " (burst {})", self.burst) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_tools::Random;

    #[test]
    fn usual_spellings_are_read_and_others_get_one_that_works() {
        for (text, count, seconds) in [
            ("10/s", 10, 1),
            ("10/second", 10, 1),
            ("100/min", 100, 60),
            ("100 / minute", 100, 60),
            ("7/hour", 7, 3_600),
            ("1/10s", 1, 10),
            ("300/15min", 300, 900),
            ("500/day", 500, 86_400),
            ("2/week", 2, 604_800),
            ("0", 0, 1),
        ] {
            assert_eq!(text.parse(), Ok(Rate { count, seconds, burst: 0 }), "{text}");
        }
        for wrong in
            ["", "10", "/s", "10/", "10/5", "-1/s", "1/s/s", "1/0s", "1/400d", "4294967296/s"]
        {
            assert!(wrong.parse::<Rate>().is_err(), "{wrong}");
        }
        for (wrong, hint) in
            [("0.5/s", "1/2s"), ("1/100ms", "10/s"), ("5/M", "/min"), ("5/1M", "/min")]
        {
            assert!(wrong.parse::<Rate>().unwrap_err().contains(hint), "{wrong}");
        }
    }

    #[test]
    fn a_rate_is_shown_as_it_can_be_typed() {
        let mut random = Random::new(1);
        for _ in 0..10_000 {
            let count = (random.next() >> (32 + random.below(32))) as u32;
            let seconds =
                [1, 60, 3_600, 86_400][random.index(4)] * (1 + random.below(2) * random.below(365));
            let rate = Rate { count, seconds, burst: 0 };
            assert_eq!(rate.to_string().parse(), Ok(rate));
            assert_eq!(Rate::of_hour(count).per_hour(), Some(count));
            let mutated = random.mutated(rate.to_string().as_bytes());
            if let Ok(other) = String::from_utf8_lossy(&mutated).parse::<Rate>() {
                assert!(other.seconds > 0, "{other:?}");
            }
        }
        assert_eq!(Rate::of_hour(5_400).to_string(), "90/m");
    }
}
