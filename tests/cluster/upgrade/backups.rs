//! Backups between releases are complete, or fail.

use std::fs::File;
use std::process::Stdio;

use headcount_needs::needs;
use tempfile::TempDir;

use super::run;
use crate::clients::tell;
use crate::nodes::Cluster;
use crate::tools::backups::try_run;

#[needs("release")]
#[test]
fn a_server_of_an_earlier_release_is_not_dumped() {
    let folder = TempDir::new().expect("a folder");
    let mut cluster = Cluster::planned(&[]);
    (0..2).for_each(|node| run(&mut cluster, node, node == 0, &[]));
    tell(&mut cluster.connect(1), &["ONCE a INCR views"]);
    let [old, new] = [0, 1].map(|node| {
        let out = File::create(folder.path().join("backup")).expect("a file");
        try_run(cluster.server(node), &["dump"], Stdio::null(), out.into())
    });
    let said = String::from_utf8_lossy(&old.stderr);
    assert!(!old.status.success() && said.contains("earlier release"), "{old:?}");
    let said = String::from_utf8_lossy(&new.stderr);
    assert!(new.status.success() && said.contains("tokens of ONCE"), "{new:?}");
}
