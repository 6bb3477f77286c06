//! The identity of a node, kept in `dir` so that it survives a restart.

use headcount_base::{NodeId, UnixMs};
use headcount_config::Config;
use headcount_node::paths::is_present;
use headcount_replication::ReplicationSettings;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Time between two attempts to write the file.
const RETRY: Duration = Duration::from_secs(1);

/// A node's id and its incarnation. A node that has lost its state gets a later incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct StoredIdentity {
    pub(crate) node: NodeId,
    pub(crate) incarnation: u64,
}

impl StoredIdentity {
    pub(crate) fn of(settings: &ReplicationSettings) -> StoredIdentity {
        StoredIdentity { node: settings.node, incarnation: settings.incarnation }
    }
}

/// Why the identity of a node cannot be determined.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    #[error("Cannot read the node's id from {path}: {error}")]
    Read { path: String, error: io::Error },
    #[error("{path} is not a node's id; remove it, and the node gets a new one")]
    Malformed { path: String },
    #[error(
        "Cannot keep the node's id in {path}: {error}; set cluster-node-id, or a `dir` to write to"
    )]
    Write { path: String, error: io::Error },
}

/// The file that keeps a node's identity. Its name contains the port, because several nodes may use
/// one directory.
#[derive(Clone, Debug)]
pub(crate) struct IdentityFile {
    path: PathBuf,
}

impl IdentityFile {
    pub(crate) fn of(config: &Config) -> IdentityFile {
        IdentityFile { path: config.dir.join(format!("node-{}.id", config.cluster_port)) }
    }

    /// The identity of a node that starts without its state. `configured` is the node's id if the
    /// configuration has one; `drawn` is the id of a node that has none yet. Fails if the file
    /// cannot be read or, for an id that is not configured, written.
    pub(crate) fn begin(
        &self,
        configured: Option<NodeId>,
        drawn: NodeId,
        now_ms: UnixMs,
    ) -> Result<StoredIdentity, IdentityError> {
        let kept = self.read()?;
        let node = configured.or(kept.map(|kept| kept.node)).unwrap_or(drawn);
        // The incarnation has to be later than the last one, even if the clock was set back.
        let last = kept.filter(|kept| kept.node == node).map_or(0, |kept| kept.incarnation);
        let identity =
            StoredIdentity { node, incarnation: now_ms.get().max(last.saturating_add(1)) };
        match self.keep(identity) {
            Err(error) if configured.is_none() => {
                Err(IdentityError::Write { path: self.shown(), error })
            }
            Err(error) => {
                tracing::warn!("Cannot write {}: {error}", self.path.display());
                Ok(identity)
            }
            Ok(()) => Ok(identity),
        }
    }

    /// Writes the identity, whole or not at all.
    pub(crate) fn keep(&self, identity: StoredIdentity) -> io::Result<()> {
        let StoredIdentity { node, incarnation } = identity;
        let unfinished = self.path.with_extension("id.new");
        let mut file = File::create(&unfinished)?;
        write!(file, "node {node:08x}\nincarnation {incarnation}\n")?;
        file.sync_all()?;
        fs::rename(&unfinished, &self.path)?;
        // The directory is synced as well, so that the file's name survives a power failure.
        File::open(self.path.parent().unwrap_or(Path::new(".")))?.sync_all()
    }

    /// Reads the identity; `None` if there is no file.
    pub(crate) fn read(&self) -> Result<Option<StoredIdentity>, IdentityError> {
        let text = match fs::read_to_string(&self.path) {
            Ok(text) => text,
            Err(_) if is_present(&self.path).is_ok_and(|is_there| !is_there) => return Ok(None),
            Err(error) => return Err(IdentityError::Read { path: self.shown(), error }),
        };
        match parse(&text) {
            Some(identity) => Ok(Some(identity)),
            None => Err(IdentityError::Malformed { path: self.shown() }),
        }
    }

    fn shown(&self) -> String {
        self.path.display().to_string()
    }
}

/// The identity file of a running node, whose identity can change.
pub(crate) struct IdentitySaver {
    file: IdentityFile,
    /// The identity that the file contains.
    kept: StoredIdentity,
    /// When to try again; `None` if the last attempt succeeded.
    retry: Option<Instant>,
}

impl IdentitySaver {
    pub(crate) fn new(file: IdentityFile, kept: StoredIdentity) -> IdentitySaver {
        IdentitySaver { file, kept, retry: None }
    }

    /// The identity that the file contains.
    pub(crate) fn kept(&self) -> StoredIdentity {
        self.kept
    }

    /// Writes the identity if it has changed. If that fails, a later call tries again.
    pub(crate) fn keep(&mut self, identity: StoredIdentity, now: Instant) {
        if identity == self.kept || self.retry.is_some_and(|at| now < at) {
            return;
        }
        match self.file.keep(identity) {
            Ok(()) => {
                self.kept = identity;
                if self.retry.take().is_some() {
                    tracing::info!("The node's new id is saved");
                }
            }
            Err(error) => {
                if self.retry.is_none() {
                    tracing::warn!("Cannot save the node's new id: {error}");
                }
                self.retry = Some(now + RETRY);
            }
        }
    }
}

fn parse(text: &str) -> Option<StoredIdentity> {
    let (node, incarnation) = text.strip_suffix('\n')?.split_once('\n')?;
    let node = u32::from_str_radix(node.strip_prefix("node ")?, 16).ok()?;
    let incarnation = incarnation.strip_prefix("incarnation ")?.parse().ok()?;
    (node != 0).then_some(StoredIdentity { node: NodeId::new(node), incarnation })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(folder: &tempfile::TempDir) -> IdentityFile {
        let dir = folder.path().to_path_buf();
        IdentityFile::of(&Config { dir, cluster_port: 7000, ..Config::default() })
    }

    #[test]
    fn the_id_stays_and_the_memory_is_a_later_one() {
        let folder = tempfile::tempdir().unwrap();
        let file = file(&folder);
        let first = file.begin(None, NodeId::new(7), UnixMs::new(1000)).unwrap();
        assert_eq!(first, StoredIdentity { node: NodeId::new(7), incarnation: 1000 });
        // The clock was set back.
        let second = file.begin(None, NodeId::new(8), UnixMs::new(500)).unwrap();
        assert_eq!(second, StoredIdentity { node: NodeId::new(7), incarnation: 1001 });
        assert_eq!(
            file.begin(None, NodeId::new(9), UnixMs::new(5000)).unwrap(),
            StoredIdentity { node: NodeId::new(7), incarnation: 5000 }
        );
    }

    #[test]
    fn a_configured_id_counts_more() {
        let folder = tempfile::tempdir().unwrap();
        let file = file(&folder);
        file.begin(None, NodeId::new(7), UnixMs::new(9000)).unwrap();
        assert_eq!(
            file.begin(Some(NodeId::new(5)), NodeId::new(8), UnixMs::new(1)).unwrap(),
            StoredIdentity { node: NodeId::new(5), incarnation: 1 }
        );
        assert_eq!(
            file.begin(Some(NodeId::new(5)), NodeId::new(8), UnixMs::new(1)).unwrap(),
            StoredIdentity { node: NodeId::new(5), incarnation: 2 }
        );
    }

    #[test]
    fn a_damaged_file_is_not_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let file = file(&folder);
        for text in ["", "node 1", "node 1\nincarnation x\n", "node 0\nincarnation 1\n"] {
            fs::write(&file.path, text).unwrap();
            let error = file.begin(None, NodeId::new(7), UnixMs::new(1)).expect_err(text);
            assert!(matches!(error, IdentityError::Malformed { .. }), "{text}: {error}");
            assert_eq!(fs::read_to_string(&file.path).unwrap(), text);
        }
    }

    #[test]
    fn an_id_that_cannot_be_kept_has_to_be_configured() {
        let folder = tempfile::tempdir().unwrap();
        let file = file(&folder);
        // A directory in the place of the temporary file makes writing fail for every user, even
        // root.
        fs::create_dir(folder.path().join("node-7000.id.new")).unwrap();
        let error =
            file.begin(None, NodeId::new(7), UnixMs::new(1)).expect_err("nowhere to keep it");
        assert!(error.to_string().contains("cluster-node-id"), "{error}");
        assert_eq!(
            file.begin(Some(NodeId::new(5)), NodeId::new(7), UnixMs::new(1)).unwrap().node,
            NodeId::new(5)
        );
    }

    #[test]
    fn a_new_id_is_written_once_that_is_possible() {
        let folder = tempfile::tempdir().unwrap();
        let (file, now) = (file(&folder), Instant::now());
        let first = file.begin(None, NodeId::new(7), UnixMs::new(1000)).unwrap();
        let second = StoredIdentity { node: NodeId::new(8), incarnation: 2000 };
        let mut saver = IdentitySaver::new(file.clone(), first);
        let obstacle = folder.path().join("node-7000.id.new");
        fs::create_dir(&obstacle).unwrap();
        saver.keep(second, now);
        fs::remove_dir(&obstacle).unwrap();
        saver.keep(second, now);
        assert_eq!(file.read().unwrap(), Some(first), "it waits before it tries again");
        saver.keep(second, now + RETRY);
        assert_eq!((file.read().unwrap(), saver.kept()), (Some(second), second));
    }
}
