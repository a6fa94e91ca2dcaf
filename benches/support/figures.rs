//! Medians and Markdown tables.

use std::fmt;
use std::time::Duration;

/// Measurements of one thing. They print as their median and range.
#[derive(Default)]
pub(crate) struct Figures(pub(crate) Vec<f64>);

impl Figures {
    pub(crate) fn add(&mut self, figure: f64) {
        self.0.push(figure);
    }

    /// Interpolates between the two nearest figures. NaN if there are none.
    pub(crate) fn percentile(&self, percent: f64) -> f64 {
        let Some(last) = self.0.len().checked_sub(1) else { return f64::NAN };
        let mut sorted = self.0.clone();
        sorted.sort_by(f64::total_cmp);
        let place = last as f64 * percent / 100.0;
        let (below, above) = (sorted[place as usize], sorted[place.ceil() as usize]);
        below + (above - below) * place.fract()
    }

    pub(crate) fn median(&self) -> f64 {
        self.percentile(50.0)
    }

    /// The figures as times in ms.
    pub(crate) fn spread(&self) -> String {
        let [median, p99, longest] = [50.0, 99.0, 100.0].map(|it| number(self.percentile(it)));
        format!("median {median} ms, p99 {p99} ms, longest {longest} ms")
    }

    /// The ratio of the medians.
    pub(crate) fn over(&self, other: &Self) -> String {
        number(self.median() / other.median())
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [least, median, most] = [0.0, 50.0, 100.0].map(|it| number(self.percentile(it)));
        match self.0.len() {
            0 | 1 => f.write_str(&median),
            _ => write!(f, "{median} ({least} to {most})"),
        }
    }
}

pub(crate) fn ms(time: Duration) -> f64 {
    time.as_secs_f64() * 1e3
}

pub(crate) fn number(figure: f64) -> String {
    let whole = figure.round() as u64;
    match whole {
        _ if !figure.is_finite() => "-".to_owned(),
        0..10 => format!("{figure:.2}"),
        10..100 => format!("{figure:.1}"),
        100..1_000 => whole.to_string(),
        _ => format!("{},{:03}", whole / 1_000, whole % 1_000),
    }
}

pub(crate) fn size(bytes: usize) -> String {
    if bytes.is_multiple_of(1_000) { format!("{} kB", bytes / 1_000) } else { format!("{bytes} B") }
}

/// Begins a table. `|` separates the columns.
pub(crate) fn heading(columns: &str) {
    println!("| {columns} |\n| --- |{}", " --: |".repeat(columns.matches('|').count()));
}

pub(crate) fn row(cells: &[&dyn fmt::Display]) {
    println!("| {} |", cells.iter().map(ToString::to_string).collect::<Vec<_>>().join(" | "));
}
