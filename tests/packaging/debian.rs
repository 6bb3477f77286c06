//! Runs the script that configures the Debian package, on directories of the test.

use crate::{ROOT, output_of};
use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::Path;
use std::process::Command;
use tempfile::TempDir;

/// Runs the script with `root` for `/`, and the owner of that for all users and groups.
fn configure(root: &Path) {
    let owner = root.metadata().expect("a folder");
    let (user, group) = (owner.uid(), owner.gid());
    let script = fs::read_to_string(format!("{ROOT}/packaging/debian/postinst")).expect("a script");
    let script = script
        .replace("getent passwd headcount", "true")
        .replace("headcount:headcount", &format!("{user}:{group}"))
        .replace("-o headcount", &format!("-o {user}"))
        .replace("-o root", &format!("-o {user}"))
        .replace("-g headcount", &format!("-g {group}"))
        .replace(" /etc/", " etc/")
        .replace(" /var/", " var/");
    let mut shell = Command::new("sh");
    shell.args(["-c", &script, "postinst", "configure", "0.5.0"]).current_dir(root);
    output_of(&mut shell).expect("an upgrade that succeeds");
}

#[test]
fn an_upgrade_needs_no_configuration_file_and_changes_no_target_of_a_link() {
    let root = TempDir::new().expect("a folder");
    let path = |name: &str| root.path().join(name);
    configure(root.path());
    fs::remove_dir(path("var/lib/headcount")).expect("the data directory");
    fs::create_dir(path("folder")).expect("a folder");
    fs::write(path("file"), "").expect("a file");
    let links = [("folder", "var/lib/headcount"), ("file", "etc/headcount/headcount.conf")];
    // chown clears the set-user-ID bit of a file, even if the owner stays the same.
    for (target, link) in links {
        fs::set_permissions(path(target), Permissions::from_mode(0o4755)).expect("a mode");
        symlink(path(target), path(link)).expect("a link");
    }
    configure(root.path());
    for (target, _) in links {
        assert_eq!(path(target).metadata().expect(target).mode() & 0o7777, 0o4755, "{target}");
    }
}
