//! How much memory the machine has.

use std::fs;
use std::process::{Command, Stdio};

/// The machine's memory in bytes; none if the system does not say.
pub(super) fn memory() -> Option<u64> {
    cfg!(linux_calls).then(from_meminfo).flatten().or_else(from_tools)
}

/// This file, unlike the system call, shows a container's own size where the container pretends to be a machine.
fn from_meminfo() -> Option<u64> {
    let text = fs::read_to_string("/proc/meminfo").ok()?;
    let total = text.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    total.trim().strip_suffix(" kB")?.parse::<u64>().ok()?.checked_mul(1_024)
}

/// Other systems have no call for it that is safe Rust.
fn from_tools() -> Option<u64> {
    let getconf = |name| number_from("/usr/bin/getconf", &[name]);
    let sysctl = |name| {
        ["/usr/sbin/sysctl", "/sbin/sysctl"]
            .iter()
            .find_map(|tool| number_from(tool, &["-n", name]))
    };
    let by_pages = getconf("_PHYS_PAGES").and_then(|pages| pages.checked_mul(getconf("PAGESIZE")?));
    by_pages.or_else(|| ["hw.memsize", "hw.physmem64", "hw.physmem"].into_iter().find_map(sysctl))
}

fn number_from(tool: &str, arguments: &[&str]) -> Option<u64> {
    let output = Command::new(tool).args(arguments).stdin(Stdio::null()).output().ok()?;
    str::from_utf8(&output.stdout).ok()?.trim().parse().ok().filter(|number| *number > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_ways_find_the_memory() {
        let (memory, by_tools) = (memory().unwrap(), from_tools().unwrap());
        // A container can be told less than the machine has.
        assert!((64 << 20..=by_tools).contains(&memory), "{memory} and {by_tools}");
    }
}
