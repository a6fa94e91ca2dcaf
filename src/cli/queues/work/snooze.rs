//! How a command snoozes: `echo "ftqueue-snooze 30s rate limited" >&2; exit 75`.
//!
//! Neither the line nor the exit code does it alone, so no other script changes its meaning. Both pass through `ssh` and
//! `docker run`.

use std::time::Duration;

use super::messages::End;
use crate::cli::flags::arguments::duration;

/// `EX_TEMPFAIL` of `sysexits.h`.
const CODE: i32 = 75;
const WORD: &str = "ftqueue-snooze";
const YEAR: Duration = Duration::from_secs(365 * 86_400);

/// The end of a job that exited with this code and asked to snooze in `said`, the end of its standard error.
pub(super) fn asked(code: i32, said: &str) -> Option<End> {
    if code != CODE {
        return None;
    }
    // `set -x` or a trap can write further lines.
    let (_, rest) = said.lines().map(first_word).rfind(|(word, _)| *word == WORD)?;
    let (time, why) = first_word(rest);
    Some(match delay(time) {
        Ok(delay) => End::Snoozed { delay, why: why.to_owned() },
        Err(error) => {
            End::Failed { how: format!("invalid time to snooze ({error})"), said: said.to_owned() }
        }
    })
}

fn first_word(line: &str) -> (&str, &str) {
    let (word, rest) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
    (word, rest.trim())
}

/// A time as in flags, or seconds as in the header `Retry-After`. The worker judges whether it is too long.
fn delay(time: &str) -> Result<Duration, String> {
    // A `Retry-After` date that has just passed gives a negative time.
    let seconds = time.parse().ok().map(|seconds: f64| if seconds < 0.0 { 1.0 } else { seconds });
    let seconds = seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    let long = humantime::parse_duration(time).ok().filter(|it| *it > YEAR && !time.contains('M'));
    seconds.or(long).map_or_else(|| duration(time), Ok)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snooze_needs_the_code_the_line_and_a_time() {
        for (code, said, expected) in [
            (75, "ftqueue-snooze 90", "90s "),
            (75, "ftqueue-snooze 90\r too  many", "90s too  many"),
            (75, "ftqueue-snooze 1s\nftqueue-snooze  2m busy\n+ exit 75", "120s busy"),
            (75, "ftqueue-snooze 400d", "34560000s "),
            (75, "ftqueue-snooze", "invalid"),
            (75, "ftqueue-snooze -3", "1s "),
            (75, "ftqueue-snooze 30M", "invalid"),
            (75, "bad body: ftqueue-snooze 90", "none"),
            (75, "", "none"),
            (1, "ftqueue-snooze 90", "none"),
        ] {
            let found = match asked(code, said) {
                Some(End::Snoozed { delay, why }) => format!("{delay:?} {why}"),
                Some(_) => "invalid".to_owned(),
                None => "none".to_owned(),
            };
            assert_eq!(found, expected, "{said}");
        }
    }
}
