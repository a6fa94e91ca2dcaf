//! A worker's name, unless it is given one.

use std::process::{Command, Stdio};
use std::{env, fs, io, process};

use crate::model::operation::work::limits::MAX_NAME;

/// `host:pid`.
pub(super) fn of_this_process() -> String {
    // The standard library has no call for this.
    let files = ["/proc/sys/kernel/hostname", "/etc/hostname"];
    let host = files.into_iter().find_map(|file| fs::read_to_string(file).ok());
    let host = host.or_else(|| env::var("HOSTNAME").ok()).or_else(ask_program);
    joined(host.as_deref().map_or("unknown", str::trim), process::id())
}

/// For macOS, which has none of the others.
fn ask_program() -> Option<String> {
    let mut child = Command::new("/bin/hostname").stdout(Stdio::piped()).spawn().ok()?;
    let host = child.stdout.take().map(io::read_to_string);
    // A process that reaps all its children can come first.
    drop(child.wait());
    host?.ok().filter(|host| !host.trim().is_empty())
}

fn joined(host: &str, process: u32) -> String {
    let end = format!(":{process}");
    format!("{}{end}", &host[..host.floor_char_boundary(MAX_NAME - end.len())])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_host_is_cut_and_the_process_stays() {
        assert_eq!(joined("web-1", 42), "web-1:42");
        assert_eq!(joined(&"ü".repeat(80), 42), format!("{}:42", "ü".repeat(48)));
    }
}
