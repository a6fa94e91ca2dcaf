//! The time that a datagram and its answer take, estimated as RFC 6298 section 2 does.

use std::time::Duration;

/// Before the first sample: more than a local network takes, less than a user notices.
const INITIAL: Duration = Duration::from_millis(2);
/// Nothing is expected to be quicker: waking a process takes tens of microseconds.
const LEAST: Duration = Duration::from_micros(200);
/// The upper limit. Longer delays are a matter for the failure detector.
const MOST: Duration = Duration::from_millis(500);

/// A smoothed round trip and its variation.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RoundTrip {
    estimate: Option<(Duration, Duration)>,
    quickest: Option<Duration>,
    latest: Option<Duration>,
}

impl RoundTrip {
    /// Adds a measured round trip.
    pub(super) fn sample(&mut self, measured: Duration) {
        let measured = measured.min(MOST);
        self.latest = Some(measured);
        self.quickest = Some(self.quickest.map_or(measured, |other| other.min(measured)));
        self.estimate = Some(match self.estimate {
            None => (measured, measured / 2),
            Some((smoothed, variation)) => {
                let deviation = smoothed.abs_diff(measured);
                ((smoothed * 7 + measured) / 8, (variation * 3 + deviation) / 4)
            }
        });
    }

    /// The quickest sample: the distance, without queues and busy processors.
    pub(super) fn quickest(&self) -> Option<Duration> {
        self.quickest
    }

    /// The last sample.
    pub(super) fn latest(&self) -> Option<Duration> {
        self.latest
    }

    /// What a round trip takes at present.
    pub(super) fn smoothed(&self) -> Duration {
        self.estimate.map_or(INITIAL, |(smoothed, _)| smoothed).clamp(LEAST, MOST)
    }

    /// The time after which an answer is overdue: the smoothed round trip and four times its variation.
    pub(super) fn bound(&self) -> Duration {
        let (smoothed, variation) = self.estimate.unwrap_or((INITIAL, Duration::ZERO));
        (smoothed + variation * 4).clamp(LEAST, MOST)
    }
}
