//! Finds the memory limit of a container or service, in both versions of cgroups.
//!
//! `/proc/self/cgroup` has the path of the process's cgroup. A mount shows the tree of cgroups, or
//! in a container only a subtree, so the path is taken relative to the mount's root. The limits of
//! all ancestors apply too, and the lowest one counts. Version 2 does not reveal those above the
//! mount's root.

use std::path::{Component, Path, PathBuf};

/// Version 1 writes "no limit" as a number close to 2^63, which depends on the page size.
const UNLIMITED_BYTES: u64 = 1 << 62;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Version {
    One,
    Two,
}

/// A mounted tree of cgroups that may have memory limits.
struct Mount {
    version: Version,
    /// The path of the cgroup whose files are in `folder`.
    root: PathBuf,
    folder: PathBuf,
}

/// The places in which to look for limits.
pub(super) struct Mounts(Vec<Mount>);

impl Mounts {
    /// Parses `/proc/self/mountinfo`, and adds the conventional places that it does not list.
    pub(super) fn parse(mountinfo: &str) -> Mounts {
        let mut mounts: Vec<Mount> = mountinfo.lines().filter_map(Mount::parse).collect();
        for (version, folder) in
            [(Version::One, "/sys/fs/cgroup/memory"), (Version::Two, "/sys/fs/cgroup")]
        {
            if mounts.iter().all(|mount| mount.folder != Path::new(folder)) {
                mounts.push(Mount { version, root: "/".into(), folder: folder.into() });
            }
        }
        Mounts(mounts)
    }

    /// The lowest limit in bytes, for a process whose `/proc/self/cgroup` has the text `cgroups`.
    pub(super) fn memory_limit(
        &self,
        cgroups: &str,
        read: impl Fn(&Path) -> String,
    ) -> Option<u64> {
        let limits = self.0.iter().filter_map(|mount| mount.memory_limit(cgroups, &read));
        limits.min().filter(|bytes| *bytes < UNLIMITED_BYTES)
    }
}

impl Mount {
    /// Parses `ID PARENT DEVICE ROOT FOLDER OPTIONS… - TYPE SOURCE OPTIONS`.
    fn parse(line: &str) -> Option<Mount> {
        let (place, file_system) = line.split_once(" - ")?;
        let version = match file_system.split(' ').collect::<Vec<_>>()[..] {
            ["cgroup", _, options] if lists_memory(options) => Version::One,
            ["cgroup2", ..] => Version::Two,
            _ => return None,
        };
        let mut paths = place.split(' ').skip(3).map(unescape);
        Some(Mount { version, root: paths.next()?, folder: paths.next()? })
    }

    fn memory_limit(&self, cgroups: &str, read: impl Fn(&Path) -> String) -> Option<u64> {
        let own = self.version.own_cgroup(cgroups)?.strip_prefix(&self.root).ok()?;
        // A process outside the root of its cgroup namespace is under none of the visible limits.
        if own.components().any(|part| part == Component::ParentDir) {
            return None;
        }
        let read = |cgroup: &Path, name: &str| read(&self.folder.join(cgroup).join(name));
        let (names, statistics): (&[&str], _) = match self.version {
            Version::One => (&["memory.limit_in_bytes"], read(own, "memory.stat")),
            // Above `memory.high` a process is not killed, but without swap it nearly stops.
            Version::Two => (&["memory.max", "memory.high"], String::new()),
        };
        // This limit includes the ancestors above the mount's root.
        let inherited = statistics
            .lines()
            .find_map(|line| line.strip_prefix("hierarchical_memory_limit ")?.parse().ok());
        let texts = own.ancestors().flat_map(|cgroup| names.iter().map(|name| read(cgroup, name)));
        texts.filter_map(|text| text.trim().parse().ok()).chain(inherited).min()
    }
}

impl Version {
    /// Finds the path among lines of the form `ID:CONTROLLERS:PATH`.
    fn own_cgroup(self, cgroups: &str) -> Option<&Path> {
        cgroups.lines().find_map(|line| {
            let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
            let is_own = match self {
                Version::One => lists_memory(controllers),
                Version::Two => controllers.is_empty(),
            };
            is_own.then_some(Path::new(path))
        })
    }
}

fn lists_memory(names: &str) -> bool {
    names.split(',').any(|name| name == "memory")
}

/// Undoes the octal escapes of `mountinfo`. The names of systemd's cgroups contain backslashes.
fn unescape(path: &str) -> PathBuf {
    let escapes = [(r"\040", " "), (r"\011", "\t"), (r"\012", "\n"), (r"\134", r"\")];
    escapes.iter().fold(path.to_owned(), |path, (from, to)| path.replace(from, to)).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TWO: &str = "35 24 0:30 / /sys/fs/cgroup rw shared:9 - cgroup2 cgroup2 rw,nsdelegate";
    const NO_LIMIT: &str = "9223372036854771712\n";

    /// The paths of `files` are relative to `/sys/fs/cgroup`.
    fn limit(mountinfo: &str, cgroups: &str, files: &[(&str, &str)]) -> Option<u64> {
        Mounts::parse(mountinfo).memory_limit(cgroups, |path| {
            let file =
                files.iter().find(|(name, _)| Path::new("/sys/fs/cgroup").join(name) == path);
            file.map_or("", |(_, text)| text).to_owned()
        })
    }

    #[test]
    fn the_lowest_limit_of_a_cgroup_and_its_ancestors_counts() {
        let files = [
            ("pod/memory.max", "500\n"),
            ("pod/a/memory.max", "max\n"),
            ("pod/b/memory.max", "900\n"),
            ("pod/cri:c/memory.max", "300\n"),
            ("pod/d/memory.high", "200\n"),
        ];
        for (name, bytes) in [("a", 500), ("b", 500), ("cri:c/inner", 300), ("d", 200)] {
            assert_eq!(limit(TWO, &format!("0::/pod/{name}\n"), &files), Some(bytes), "{name}");
        }
        assert_eq!(limit(TWO, "0::/other\n", &files), None);
    }

    #[test]
    fn the_limit_of_a_namespace_applies_only_inside_it() {
        let files = [("memory.max", "500\n")];
        assert_eq!(limit(TWO, "0::/\n", &files), Some(500));
        assert_eq!(limit(TWO, "0::/../other\n", &files), None);
    }

    #[test]
    fn a_mount_may_show_a_subtree_in_any_place() {
        let mount = r"40 36 0:36 /a\134x2db /my\040limits rw - cgroup cgroup rw,cpu,memory";
        let files = [("/my limits/inner/memory.limit_in_bytes", "500\n")];
        assert_eq!(limit(mount, "5:pids:/\n4:cpu,memory:/a\\x2db/inner\n0::/", &files), Some(500));
        assert_eq!(limit(mount, "4:cpu,memory:/inner", &files), None);
    }

    #[test]
    fn version_one_reveals_the_limits_of_hidden_ancestors() {
        let mount = "40 36 0:36 /task/a /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory";
        let files = [
            ("memory/memory.limit_in_bytes", NO_LIMIT),
            ("memory/task/memory.limit_in_bytes", "1\n"),
            ("memory/memory.stat", "rss 7\nhierarchical_memory_limit 500\n"),
        ];
        assert_eq!(limit(mount, "4:memory:/task/a", &files), Some(500));
        assert_eq!(limit(mount, "4:memory:/task/a", &files[..2]), None);
    }

    #[test]
    fn what_cannot_be_parsed_is_skipped() {
        let files = [("memory.max", "500"), ("a/memory.max", "-1")];
        assert_eq!(limit("1 - cgroup2\n - \n", "x\n0::/a", &files), Some(500));
        assert_eq!(limit("", "", &files), None);
    }
}
