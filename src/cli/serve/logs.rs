//! A replica's log: lines on standard error, written by a separate thread. The reader can stall, as a hung log collector
//! does, and the replica must not wait for it. So once the buffer is full, further lines are dropped.

use std::io::{self, IsTerminal as _, Write as _};
use std::sync::{Mutex, PoisonError, mpsc};
use std::thread;
use std::time::{Duration, SystemTime};

use clap::ValueEnum;
use serde_json::json;
use tracing_appender::non_blocking::{NonBlockingBuilder, WorkerGuard};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::{Layer as _, SubscriberExt as _};
use tracing_subscriber::util::SubscriberInitExt as _;

/// How many lines may wait to be written.
const MOST_LINES: usize = 8_192;

/// How long the last line may take.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Dropping this writes the lines that wait, and ends the log's thread.
static WRITER: Mutex<Option<WorkerGuard>> = Mutex::new(None);

/// Other words for levels, as people know them from other programs.
const OTHER_NAMES: [(&str, &str); 2] = [("warning", "warn"), ("err", "error")];

/// The crates that log something. A filter may have their modules without a level, which means all levels.
const CRATES: [&str; 5] = ["ftqueue", "h2", "hyper_util", "tonic", "tower"];

/// The folders that a filter can leave out: `ftqueue::runtime` means `ftqueue::server::runtime`.
const LAYERS: [&str; 6] = ["server", "net", "core", "core::jobs", "core::messages", "model"];

/// How a line of the log is written.
#[derive(Clone, Copy, Debug, Default, ValueEnum)]
pub(in crate::cli) enum Format {
    /// For people
    #[default]
    Text,
    /// One JSON object, with timestamp, level, message and the other fields as keys
    Json,
}

impl Format {
    /// The line that says why the process ends.
    pub(super) fn error(self, message: &str) -> String {
        let timestamp = humantime::format_rfc3339_micros(SystemTime::now()).to_string();
        match self {
            Self::Text => format!("error: {message}"),
            Self::Json => {
                json!({ "timestamp": timestamp, "level": "ERROR", "message": message }).to_string()
            }
        }
    }
}

/// Reads a filter: levels, with or without a module, separated by commas.
///
/// # Errors
/// Names what is neither a level nor a module.
pub(in crate::cli) fn filter(text: &str) -> Result<String, String> {
    let parts = text.split(',').map(str::trim).filter(|part| !part.is_empty());
    let parts = parts.map(filter_part).collect::<Result<Vec<_>, _>>()?;
    if parts.is_empty() { Err("it is empty".to_owned()) } else { Ok(parts.join(",")) }
}

fn filter_part(part: &str) -> Result<String, String> {
    let (module, word) = match part.rsplit_once('=') {
        _ if names_span(part) => (None, part),
        Some((module, word)) => (Some(module.trim_end()), word.trim_start()),
        None => (None, part),
    };
    let other = OTHER_NAMES.iter().find(|(other, _)| other.eq_ignore_ascii_case(word));
    let word = other.map_or(word, |(_, level)| level);
    let is_module =
        names_span(word) || CRATES.iter().any(|name| word.split("::").next() == Some(name));
    if word.parse::<LevelFilter>().is_err() && (module.is_some() || !is_module) {
        return Err(format!(
            "'{word}' is not a level: off, error, warn, info, debug or trace, also by module, as in info,ftqueue=debug"
        ));
    }
    Ok(module.map_or_else(|| word.to_owned(), |module| format!("{module}={word}")))
}

/// Whether a part is for what happens in a span, such as `ftqueue[span{field=1}]=debug`. FTQueue has no spans, so such a part shows
/// nothing.
fn names_span(part: &str) -> bool {
    part.contains('[')
}

/// What a filter lets pass. A module can be named with or without its layer.
fn targets(filter: &str) -> Result<Targets, String> {
    let mut parts = Vec::new();
    for part in filter.split(',').filter(|part| !names_span(part)) {
        parts.push(part.to_owned());
        if let Some(rest) = part.strip_prefix("ftqueue::") {
            parts.extend(LAYERS.map(|layer| format!("ftqueue::{layer}::{rest}")));
        }
    }
    parts.join(",").parse().map_err(|error| format!("{error}"))
}

/// Starts logging what passes the filter. A line that cannot be written, because the disk is full or the reader is gone, is
/// silently dropped. Reporting that on standard error would fail in the same way, and end the replica.
///
/// # Errors
/// Says what is wrong with the filter, or that there is a log already.
pub(in crate::cli) fn begin(filter: &str, format: Format) -> Result<(), String> {
    let filter = targets(filter)?;
    let builder = NonBlockingBuilder::default().buffered_lines_limit(MOST_LINES).lossy(true);
    let (lines, writer) = builder.thread_name("log").finish(io::stderr());
    *WRITER.lock().unwrap_or_else(PoisonError::into_inner) = Some(writer);
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(lines)
        // Which module wrote a line helps nobody who operates a replica.
        .with_target(false)
        .log_internal_errors(false);
    let lines = match format {
        Format::Text => lines.with_ansi(io::stderr().is_terminal()).boxed(),
        Format::Json => lines.json().flatten_event(true).boxed(),
    };
    tracing_subscriber::registry()
        .with(lines.with_filter(filter))
        .try_init()
        .map_err(|error| format!("no log: {error}"))
}

/// Waits up to a second for all lines to be written. Call it before the process ends.
pub(in crate::cli) fn end() {
    let writer = WRITER.lock().unwrap_or_else(PoisonError::into_inner).take();
    // If the log is stalled, the guard says so on standard output, which can be the same stalled pipe.
    with_timeout(move || drop(writer));
}

/// Writes a last line directly, bypassing the log. If the write fails, the exit code still reports the failure.
pub(in crate::cli) fn say_last(line: String) {
    with_timeout(move || drop(writeln!(io::stderr(), "{line}")));
}

/// Runs a write that can block for ever, and waits for it for at most [`TIMEOUT`].
fn with_timeout(write: impl FnOnce() + Send + 'static) {
    let (tell, written) = mpsc::channel();
    let writing = thread::Builder::new().spawn(move || {
        write();
        tell.send(()).ok();
    });
    if writing.is_ok() {
        written.recv_timeout(TIMEOUT).ok();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_are_known_as_people_type_them() {
        for (typed, read) in [
            ("warning", "warn"),
            ("Warning", "warn"),
            ("err", "error"),
            ("WARN", "WARN"),
            ("off", "off"),
            ("info,ftqueue=debug", "info,ftqueue=debug"),
            (" info , ftqueue::runtime = WARNING,", "info,ftqueue::runtime=warn"),
            ("info,h2", "info,h2"),
            ("ftqueue[span{field=1}]=debug", "ftqueue[span{field=1}]=debug"),
            ("ftqueue[span{field=1}]", "ftqueue[span{field=1}]"),
            ("2", "2"),
        ] {
            assert_eq!(filter(typed).as_deref(), Ok(read), "{typed}");
        }
    }

    #[test]
    fn a_module_is_found_with_or_without_its_layer() {
        use std::any::type_name;
        let runtime = type_name::<crate::server::runtime::Handle>();
        let service = type_name::<crate::core::jobs::service::Service>();
        for (filter, shown) in [
            ("info,ftqueue::runtime=debug", [true, false]),
            ("info,ftqueue::server::runtime", [true, false]),
            ("ftqueue=debug,ftqueue::runtime=warn", [false, true]),
            ("info,ftqueue::service", [false, true]),
        ] {
            let targets = targets(filter).unwrap();
            let passes = |module| targets.would_enable(module, &tracing::Level::DEBUG);
            assert_eq!([runtime, service].map(passes), shown, "{filter}");
        }
    }

    #[test]
    fn what_is_no_level_is_named() {
        for (typed, wrong) in [
            ("verbose", "verbose"),
            ("warnin", "warnin"),
            ("info,ftqueue=loud", "loud"),
            ("info;ftqueue=debug,x", "x"),
        ] {
            let error = filter(typed).unwrap_err();
            assert!(error.starts_with(&format!("'{wrong}' is not a level: off, ")), "{error}");
        }
        assert!(filter(" , ").is_err());
    }
}
