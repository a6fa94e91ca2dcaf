//! The memory limit of this process's control group on Linux, in versions 1 and 2.

use std::fs;
use std::path::{Component, Path, PathBuf};

/// Version 1 says "no limit" with a number just below 2^63.
const UNLIMITED: u64 = 1 << 62;

/// The smallest limit of the process's group and of those above it, in bytes. `root` is the root of the file system.
pub(super) fn limit(root: &Path) -> Option<u64> {
    // The path of any other mount can be invalid UTF-8.
    let read =
        |path| fs::read(root.join(path)).map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    let (groups, mounts) = (read("proc/self/cgroup").ok()?, read("proc/self/mountinfo").ok()?);
    let mut folders = Vec::new();
    for mount in mounts.lines().filter_map(Mount::parse) {
        let (top, group) = (root.join(&mount.point), mount.own_group(&groups));
        folders.extend(group.iter().flat_map(|group| group.ancestors()).map(|it| top.join(it)));
    }
    folders.iter().flat_map(|folder| limits_in(folder)).filter(|bytes| *bytes < UNLIMITED).min()
}

/// The limits that one group's files name. `max` is none.
fn limits_in(folder: &Path) -> Vec<u64> {
    let read = |name| fs::read_to_string(folder.join(name)).unwrap_or_default();
    // Above `memory.high` a process is not killed, but slowed until it is of no use.
    let files = ["memory.max", "memory.high", "memory.limit_in_bytes"].map(read);
    // In version 1 this line also covers the groups that a container cannot see.
    let stat = read("memory.stat");
    let above = stat.lines().filter_map(|line| line.strip_prefix("hierarchical_memory_limit "));
    let texts = files.iter().map(String::as_str).chain(above);
    texts.filter_map(|text| text.trim().parse().ok()).collect()
}

/// A mount of groups that can limit memory.
struct Mount {
    /// The group at the top of the mount.
    group: PathBuf,
    /// Where it is mounted, without the first slash.
    point: PathBuf,
    /// What names it in `/proc/self/cgroup`: nothing in version 2.
    controller: &'static str,
}

impl Mount {
    /// Reads a line of `mountinfo`: see proc_pid_mountinfo(5).
    fn parse(line: &str) -> Option<Self> {
        let (mount_fields, system) = line.split_once(" - ")?;
        let controller = match system.split(' ').collect::<Vec<_>>()[..] {
            ["cgroup2", ..] => "",
            ["cgroup", _, options] if options.split(',').any(|it| it == "memory") => "memory",
            _ => return None,
        };
        let mut paths = mount_fields.split(' ').skip(3).map(unescaped);
        let (group, point) = (paths.next()?, paths.next()?);
        Some(Self { group, point: point.strip_prefix("/").ok()?.to_owned(), controller })
    }

    /// The folder of the process's group, relative to the mount; none if the mount does not show it.
    fn own_group<'a>(&self, groups: &'a str) -> Option<&'a Path> {
        let group = groups.lines().find_map(|line| {
            let (controllers, group) = line.split_once(':')?.1.split_once(':')?;
            controllers.split(',').any(|it| it == self.controller).then_some(Path::new(group))
        })?;
        let below = group.strip_prefix(&self.group).ok()?;
        below.components().all(|part| part != Component::ParentDir).then_some(below)
    }
}

fn unescaped(path: &str) -> PathBuf {
    let escapes = [("\\040", " "), ("\\011", "\t"), ("\\012", "\n"), ("\\134", "\\")];
    escapes.iter().fold(path.to_owned(), |path, (from, to)| path.replace(from, to)).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    const VERSION_2: &str = "30 25 0:26 / /cg rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate";

    fn limit_with(groups: &str, mounts: &str, files: &[(&str, &str)]) -> Option<u64> {
        let root = tempfile::tempdir().unwrap();
        let mounts = format!("25 1 8:1 / / rw - ext4 /dev/sda1 rw\n{mounts}\n");
        let own = [("proc/self/cgroup", groups), ("proc/self/mountinfo", &mounts)];
        for (path, text) in own.iter().chain(files) {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        limit(root.path())
    }

    #[test]
    fn the_smallest_limit_on_the_way_up_counts() {
        let files = [
            ("cg/pod/memory.max", "500\n"),
            ("cg/pod/own/memory.max", "max\n"),
            ("cg/pod/own/memory.high", "700\n"),
            ("cg/pod/slow/memory.high", "300\n"),
            ("cg/free/memory.max", "max\n"),
        ];
        assert_eq!(limit_with("0::/pod/own\n", VERSION_2, &files), Some(500));
        assert_eq!(limit_with("0::/pod/slow\n", VERSION_2, &files), Some(300));
        assert_eq!(limit_with("0::/free\n", VERSION_2, &files), None);
    }

    #[test]
    fn a_container_sees_its_group_at_the_top() {
        let files = [("cg/memory.max", "500\n")];
        assert_eq!(limit_with("0::/\n", VERSION_2, &files), Some(500));
        assert_eq!(limit_with("0::/../other\n", VERSION_2, &files), None);

        let mount = "40 36 0:36 /a\\134x2db /c\\040g ro - cgroup cgroup rw,cpu,memory";
        let files = [("c g/memory.limit_in_bytes", "600\n")];
        assert_eq!(limit_with("4:cpu,memory:/a\\x2db\n", mount, &files), Some(600));
    }

    #[test]
    fn version_1_is_read_beside_version_2() {
        let mounts = format!("{VERSION_2}\n40 36 0:36 / /v1 rw - cgroup cgroup rw,memory");
        let groups = "5:pids:/other\n4:memory:/own\n0::/\n";
        let mut files = vec![
            ("v1/own/memory.limit_in_bytes", "9223372036854771712\n"),
            ("v1/other/memory.limit_in_bytes", "100\n"),
        ];
        assert_eq!(limit_with(groups, &mounts, &files), None);
        files.push(("v1/own/memory.stat", "cache 5\nhierarchical_memory_limit 800\n"));
        assert_eq!(limit_with(groups, &mounts, &files), Some(800));
    }
}
