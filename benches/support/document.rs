//! Updates the documents in docs/benchmarks. Each benchmark replaces only its own parts.

use super::{profile, selection};
use std::fs;
use std::io;
use std::path::PathBuf;

/// Introduction that all documents share.
const PREFACE: &str = "Each part below is written by the command that it names. Machines differ and are \
    noisy: what counts is the ratio within one run, of which the two sides took turns.\n\
    [Running the benchmarks](running.md) has the options and methods.";

/// A document, with its path from docs/benchmarks.
pub struct Document {
    pub file: &'static str,
    pub title: &'static str,
}

pub const ONE_NODE: Document = Document { file: "one-node.md", title: "One node, measured" };
pub const THREE_NODES: Document =
    Document { file: "three-nodes.md", title: "Three nodes, measured" };
pub const LIFE: Document = Document { file: "life.md", title: "The life of a cluster, measured" };
pub const REGIONS: Document = Document { file: "regions.md", title: "Three regions, measured" };
/// The operator's guide has the figures by which its reader chooses a level for each key.
pub const REGIONS_GUIDE: Document =
    Document { file: "../operate/regions.md", title: "Run in several regions" };
pub const DURABILITY: Document = Document { file: "durability.md", title: "Durability, measured" };
pub const LINEARIZABLE: Document =
    Document { file: "linearizable.md", title: "Linearizable keys, measured" };

/// Whether the results of a full run belong in a document. They do not if an option changes the
/// run, or if the build that was measured cannot be named.
pub fn takes_results() -> bool {
    selection::is_default() && profile::measured_profile().is_some()
}

/// Writes a file that a document shows.
pub fn put_file(name: &str, text: &str) -> io::Result<()> {
    fs::write(folder().join(name), text)
}

fn folder() -> PathBuf {
    headcount_testkit::repository().join("docs").join("benchmarks")
}

/// Replaces the part `name` of a document by `text`, or appends it if there is no such part.
pub fn put_part(document: &Document, name: &str, text: &str) -> io::Result<()> {
    let path = folder().join(document.file);
    let old = match fs::read_to_string(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            format!("# {}\n\n{PREFACE}\n", document.title)
        }
        read => read?,
    };
    if let Some(folder) = path.parent() {
        fs::create_dir_all(folder)?;
    }
    fs::write(&path, replaced(&old, name, text))?;
    println!("\nwritten to {}", path.display());
    Ok(())
}

fn replaced(document: &str, name: &str, text: &str) -> String {
    let (start, end) = (format!("<!-- {name} -->\n"), format!("<!-- end of {name} -->\n"));
    let part = format!("{start}{}\n{end}", text.trim_end());
    let bounds = document.find(&start).zip(document.find(&end));
    match bounds {
        Some((from, to)) => {
            format!("{}{part}{}", &document[..from], &document[to + end.len()..])
        }
        None => format!("{}\n\n{part}", document.trim_end()),
    }
}
