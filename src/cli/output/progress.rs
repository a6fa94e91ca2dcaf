//! A bar on standard error that shows how far a long copy of bytes is, or work on many items. It draws nothing unless that is a terminal.

use std::io::Read;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};

/// How often the bar is drawn while no bytes come.
const TICK: Duration = Duration::from_millis(200);
const WITH_TOTAL: &str = "{prefix} [{bar:20}] {percent}%  {bytes}, {bytes_per_sec}, {eta} left";
const WITHOUT_TOTAL: &str = "{prefix} {spinner} {bytes}, {bytes_per_sec}";
const OF_JOBS: &str = "{prefix} [{bar:20}] {human_pos} of {human_len} jobs, {eta} left";
const COUNTING: &str = "{prefix} {spinner} {human_pos} jobs";

/// The bar. It leaves the screen when it is dropped, even if another thread still uses it.
pub(crate) struct Progress(ProgressBar);

impl Progress {
    /// A bar for what the command is `doing`, with an unknown total. Output for programs has `hidden` set.
    pub(crate) fn new(doing: &'static str, hidden: bool) -> Self {
        let bar = if hidden { ProgressBar::hidden() } else { ProgressBar::no_length() };
        let bar = bar.with_style(style(WITHOUT_TOTAL)).with_prefix(doing);
        if !bar.is_hidden() {
            bar.enable_steady_tick(TICK);
        }
        Self(bar)
    }

    /// The same for so many items.
    pub(crate) fn of_jobs(doing: &'static str, total: u64, hidden: bool) -> Self {
        let bar = if hidden { ProgressBar::hidden() } else { ProgressBar::new(total) };
        Self(bar.with_style(style(OF_JOBS)).with_prefix(doing))
    }

    /// The same for an unknown number of items.
    pub(crate) fn counting(doing: &'static str, hidden: bool) -> Self {
        let progress = Self::new(doing, hidden);
        progress.0.set_style(style(COUNTING));
        progress
    }

    /// Says about how many bytes there are in all. Zero says nothing.
    pub(crate) fn expect(&self, total: u64) {
        if total > 0 {
            self.0.set_length(total);
            self.0.set_style(style(WITH_TOTAL));
            self.0.force_draw();
        }
    }

    /// Counts bytes or items that are done.
    pub(crate) fn advance(&self, bytes: usize) {
        self.0.inc(bytes as u64);
    }

    /// Lets another thread say how many bytes or items are done in all.
    pub(crate) fn setter(&self) -> impl Fn(u64) + use<> {
        let bar = self.0.clone();
        move |bytes| bar.set_position(bytes)
    }

    /// Takes the bar off the screen while `print` runs.
    pub(crate) fn suspend<T>(&self, print: impl FnOnce() -> T) -> T {
        self.0.suspend(print)
    }

    /// Counts all bytes that are read from `from`.
    pub(crate) fn reader<R: Read>(&self, from: R) -> impl Read + use<R> {
        self.0.wrap_read(from)
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.0.finish_and_clear();
    }
}

fn style(template: &str) -> ProgressStyle {
    ProgressStyle::with_template(template).expect("the template is sound").progress_chars("=> ")
}
