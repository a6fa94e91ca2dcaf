//! Writes metric families.

use std::fmt;
use std::time::Duration;

use prometheus_client::encoding::{
    DescriptorEncoder, EncodeGaugeValue, EncodeMetric as _, NoLabelSet,
};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Unit;

/// The labels of a sample: names and values.
type Labels<'a, const N: usize> = [(&'static str, &'a str); N];

/// Writes metric families. Their names get the prefix `ftqueue_`, and the suffix of their unit or type.
pub(super) struct Families<'a>(pub(super) DescriptorEncoder<'a>);

impl Families<'_> {
    /// A gauge without labels.
    pub(super) fn gauge(&mut self, name: &str, help: &str, value: i64) -> fmt::Result {
        let family = self.0.encode_descriptor(name, help, None, MetricType::Gauge)?;
        ConstGauge::new(value).encode(family)
    }

    /// The same for a time.
    pub(super) fn seconds(&mut self, name: &str, help: &str, value: Duration) -> fmt::Result {
        let unit = Some(&Unit::Seconds);
        let family = self.0.encode_descriptor(name, help, unit, MetricType::Gauge)?;
        ConstGauge::new(value.as_secs_f64()).encode(family)
    }

    /// A gauge without labels, which has no sample while its value is unknown.
    pub(super) fn gauge_if_known(
        &mut self,
        name: &str,
        help: &str,
        value: Option<i64>,
    ) -> fmt::Result {
        let family = self.0.encode_descriptor(name, help, None, MetricType::Gauge)?;
        value.map_or(Ok(()), |value| ConstGauge::new(value).encode(family))
    }

    /// A gauge with labels.
    pub(super) fn gauges<'s, const N: usize>(
        &mut self,
        name: &str,
        help: &str,
        samples: impl IntoIterator<Item = (Labels<'s, N>, i64)>,
    ) -> fmt::Result {
        self.labelled((name, help, None), samples)
    }

    /// The same for times.
    pub(super) fn seconds_of_each<'s, const N: usize>(
        &mut self,
        name: &str,
        help: &str,
        samples: impl IntoIterator<Item = (Labels<'s, N>, Duration)>,
    ) -> fmt::Result {
        let samples = samples.into_iter().map(|(labels, value)| (labels, value.as_secs_f64()));
        self.labelled((name, help, Some(&Unit::Seconds)), samples)
    }

    /// The same for parts of a whole, and other fractions.
    pub(super) fn ratios<'s, const N: usize>(
        &mut self,
        name: &str,
        help: &str,
        samples: impl IntoIterator<Item = (Labels<'s, N>, f64)>,
    ) -> fmt::Result {
        self.labelled((name, help, None), samples)
    }

    fn labelled<'s, const N: usize>(
        &mut self,
        (name, help, unit): (&str, &str, Option<&Unit>),
        samples: impl IntoIterator<Item = (Labels<'s, N>, impl EncodeGaugeValue)>,
    ) -> fmt::Result {
        let mut family = self.0.encode_descriptor(name, help, unit, MetricType::Gauge)?;
        samples.into_iter().try_for_each(|(labels, value)| {
            ConstGauge::new(value).encode(family.encode_family(&labels)?)
        })
    }

    /// A counter without labels.
    pub(super) fn counter(&mut self, name: &str, help: &str, count: u64) -> fmt::Result {
        let family = self.0.encode_descriptor(name, help, None, MetricType::Counter)?;
        ConstCounter::new(count).encode(family)
    }

    /// A counter with labels.
    pub(super) fn counters<'s, const N: usize>(
        &mut self,
        name: &str,
        help: &str,
        samples: impl IntoIterator<Item = (Labels<'s, N>, u64)>,
    ) -> fmt::Result {
        let mut family = self.0.encode_descriptor(name, help, None, MetricType::Counter)?;
        samples.into_iter().try_for_each(|(labels, count)| {
            ConstCounter::new(count).encode(family.encode_family(&labels)?)
        })
    }

    /// A histogram of times, in seconds.
    pub(super) fn histograms<'s, const N: usize>(
        &mut self,
        name: &str,
        help: &str,
        samples: impl IntoIterator<Item = (Labels<'s, N>, Histogram)>,
    ) -> fmt::Result {
        let unit = Some(&Unit::Seconds);
        let mut family = self.0.encode_descriptor(name, help, unit, MetricType::Histogram)?;
        samples.into_iter().try_for_each(|(labels, histogram)| {
            let Histogram { count, sum, buckets } = histogram;
            let mut sample = family.encode_family(&labels)?;
            sample.encode_histogram::<NoLabelSet>(sum, count, &buckets, None)
        })
    }
}

/// What a histogram has of one set of labels.
pub(super) struct Histogram {
    pub(super) count: u64,
    pub(super) sum: f64,
    /// How many values are above the bound before and up to this one. The last bound is infinite.
    pub(super) buckets: Vec<(f64, u64)>,
}
