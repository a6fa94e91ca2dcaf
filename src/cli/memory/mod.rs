//! How much memory a replica may use: what `--memory` says, or what the system allows.

pub(super) mod arenas;
mod cgroup;
mod machine;
pub(super) mod trim;

use std::path::Path;

use bytesize::{ByteSize, GIB, MIB};
use rustix::process::{Resource, getrlimit};

/// The least that a replica works with, in bytes.
const LEAST: u64 = 64 * MIB;
/// Below this, buffers of a fixed size are a large part of the memory.
const ADVISED: u64 = 256 * MIB;
/// What a machine is taken to have if its system does not say.
const ASSUMED: u64 = GIB;
/// The source of a value that follows from that.
const GUESSED: &str = "a guess";

/// Reads the value of `--memory`.
///
/// # Errors
/// Says what was expected.
pub(super) fn size(text: &str) -> Result<u64, String> {
    // The parser turns a number that is too large into the largest one.
    let size = text.parse::<ByteSize>().ok().filter(|size| *size < ByteSize(u64::MAX));
    let size = size.ok_or("a size is a number with a unit, such as 512MiB or 2GB")?;
    if size < ByteSize(LEAST) {
        return Err(format!("a replica needs at least 64MiB, and this is {size}"));
    }
    Ok(size.0)
}

/// What the system allows this process, in bytes. None is no limit, or an unknown one.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct SystemLimits {
    cgroup: Option<u64>,
    data: Option<u64>,
    address_space: Option<u64>,
    machine: Option<u64>,
}

/// A replica's memory.
#[derive(Debug)]
pub(super) struct Memory {
    pub(super) bytes: u64,
    /// Where the value came from, for people.
    pub(super) source: &'static str,
}

impl SystemLimits {
    /// Asks the system.
    pub(super) fn read() -> Self {
        Self {
            cgroup: if cfg!(linux_calls) { cgroup::limit(Path::new("/")) } else { None },
            data: getrlimit(Resource::Data).current,
            #[cfg(not(target_os = "openbsd"))]
            address_space: getrlimit(Resource::As).current,
            #[cfg(target_os = "openbsd")]
            address_space: None,
            machine: machine::memory(),
        }
    }

    /// The memory of a replica, given the value of `--memory`.
    pub(super) fn choose(&self, asked: Option<u64>) -> Memory {
        asked.map_or_else(|| self.share(1), |bytes| Memory { bytes, source: "--memory" })
    }

    /// The default for each of so many replicas that this process starts. They share the cgroup and the machine, but each
    /// has resource limits of its own.
    pub(super) fn share(&self, replicas: u64) -> Memory {
        let half = match self.machine {
            Some(bytes) => Memory { bytes: bytes / 2, source: "half of the machine's memory" },
            None => Memory { bytes: ASSUMED / 2, source: GUESSED },
        };
        let half = Memory { bytes: half.bytes / replicas, ..half };
        let shared = Self { cgroup: self.cgroup.map(|bytes| bytes / replicas), ..*self };
        // A real limit is better than a guess.
        let counts = |limit: &Memory| limit.bytes <= half.bytes || self.machine.is_none();
        let least = shared.tightest().filter(counts).unwrap_or(half);
        Memory { bytes: least.bytes.max(LEAST), ..least }
    }

    /// What an operator must know about a replica with this memory.
    pub(super) fn warning(&self, memory: &Memory) -> Option<String> {
        let size = ByteSize(memory.bytes);
        if let Some(limit) = self.tightest().filter(|limit| limit.bytes < memory.bytes) {
            let remedy = if limit.bytes < LEAST { "give it more" } else { "lower --memory" };
            Some(format!(
                "this replica plans with {size} of memory, but {} is {}: it can be killed before it refuses pushes; {remedy}",
                limit.source,
                ByteSize(limit.bytes)
            ))
        } else if memory.bytes < ADVISED {
            Some(format!(
                "{size} of memory is little: under heavy load this replica can need more; give it at least 256 MiB"
            ))
        } else if memory.source == GUESSED {
            Some("the machine's memory is unknown: set --memory".to_owned())
        } else {
            None
        }
    }

    /// The limit that the process would reach first.
    fn tightest(&self) -> Option<Memory> {
        let limits = [
            (self.cgroup, "the cgroup's limit"),
            (self.data, "the limit on data (ulimit -d)"),
            (self.address_space, "the limit on address space (ulimit -v)"),
            (self.machine, "the machine's memory"),
        ];
        let known =
            limits.into_iter().filter_map(|(bytes, source)| Some(Memory { bytes: bytes?, source }));
        known.min_by_key(|limit| limit.bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MACHINE: SystemLimits =
        SystemLimits { cgroup: None, data: None, address_space: None, machine: Some(12 * GIB) };

    #[test]
    fn sizes_are_read_as_people_write_them() {
        for (text, bytes) in [
            ("512M", 512_000_000),
            ("512MiB", 512 << 20),
            ("512Mi", 512 << 20),
            ("2GB", 2_000_000_000),
            ("1.5 gib", 3 << 29),
            ("67108864", 64 << 20),
        ] {
            assert_eq!(size(text), Ok(bytes), "{text}");
        }
        for little in ["0", "512", "64M", "67108863"] {
            assert!(size(little).unwrap_err().contains("at least 64MiB"), "{little}");
        }
        for wrong in ["", "much", "-1G", "50%", "1GG", "99999999999999999999999"] {
            assert!(size(wrong).unwrap_err().starts_with("a size is"), "{wrong}");
        }
    }

    #[test]
    fn the_default_is_the_smallest_limit() {
        let (small, large) = (Some(GIB), Some(8 * GIB));
        for (limits, bytes, source) in [
            (MACHINE, 6 * GIB, "half of"),
            (SystemLimits { cgroup: large, ..MACHINE }, 6 * GIB, "half of"),
            (SystemLimits { cgroup: small, data: large, ..MACHINE }, GIB, "cgroup"),
            (SystemLimits { cgroup: large, data: small, ..MACHINE }, GIB, "ulimit -d"),
            (SystemLimits { address_space: small, ..MACHINE }, GIB, "ulimit -v"),
            (SystemLimits { cgroup: Some(MIB), ..MACHINE }, LEAST, "cgroup"),
            (SystemLimits::default(), 512 * MIB, "guess"),
            (SystemLimits { data: large, ..SystemLimits::default() }, 8 * GIB, "ulimit -d"),
        ] {
            let memory = limits.choose(None);
            assert!(memory.bytes == bytes && memory.source.contains(source), "{memory:?}");
            assert_eq!(limits.choose(Some(7 * GIB)).bytes, 7 * GIB);
        }
    }

    #[test]
    fn replicas_share_the_machine_and_the_cgroup_but_no_resource_limit() {
        assert_eq!(MACHINE.share(3).bytes, 2 * GIB);
        assert_eq!(SystemLimits { cgroup: Some(3 * GIB), ..MACHINE }.share(3).bytes, GIB);
        assert_eq!(SystemLimits { data: Some(GIB), ..MACHINE }.share(3).bytes, GIB);
    }

    #[test]
    fn too_little_memory_and_more_than_there_is_are_warned_of() {
        let warning = |limits: SystemLimits, asked| limits.warning(&limits.choose(asked));
        let limited = SystemLimits { cgroup: Some(GIB), ..MACHINE };
        for (limits, asked) in [
            (limited, None),
            (limited, Some(GIB)),
            (MACHINE, Some(12 * GIB)),
            (MACHINE, Some(ADVISED)),
        ] {
            assert_eq!(warning(limits, asked), None);
        }
        for (limits, asked, expected) in [
            (limited, Some(2 * GIB), "2.0 GiB of memory, but the cgroup's limit is 1.0 GiB"),
            (MACHINE, Some(13 * GIB), "but the machine's memory is 12.0 GiB"),
            (MACHINE, Some(ADVISED - 1), "is little"),
            (SystemLimits { data: Some(MIB), ..MACHINE }, None, "give it more"),
            (SystemLimits::default(), None, "set --memory"),
        ] {
            let warning = warning(limits, asked).expect(expected);
            assert!(warning.contains(expected), "{warning}");
        }
    }
}
