//! `headcount check` and `headcount repair` on the log of a voter.

use super::voters::Voters;
use crate::clients::ask;
use crate::support::program;
use std::fs;
use std::io::Write;
use std::path::Path;
use std::process::Command;
use tempfile::TempDir;

const SEGMENT: &str = "log-00000000000000000001.hcl";

fn run(words: &[&Path]) -> (bool, String) {
    let output = Command::new(program()).args(words).output().expect("an output");
    let said = [output.stdout, output.stderr].concat();
    (output.status.success(), String::from_utf8_lossy(&said).into_owned())
}

fn check(folder: &Path) -> (bool, String) {
    run(&["check".as_ref(), folder])
}

fn repair(from: &Path, into: &Path) -> (bool, String) {
    run(&["repair".as_ref(), from, into])
}

/// Flips a bit in the middle of the log, with durable records after it.
fn damage(log: &Path) {
    let segment = log.join(SEGMENT);
    let mut bytes = fs::read(&segment).expect("a segment");
    // The records are followed by zeros.
    let written = bytes.windows(64).position(|part| part.iter().all(|byte| *byte == 0));
    let middle = written.unwrap_or(bytes.len()) / 2;
    bytes[middle] ^= 1;
    fs::write(&segment, bytes).expect("a damaged file");
}

#[test]
fn a_voter_that_lost_records_is_another_one_after_a_repair() {
    let mut voters = Voters::start(3, &["--linearizable-timeout", "1000"]);
    for _ in 0..50 {
        ask::<i64>(&mut voters.connect(0), "INCR exact:billed");
    }
    let before = voters.info(2, "linearizable_node");
    let log = voters.log_of(2);
    let dir = log.parent().expect("a folder").to_owned();
    let (repaired, text) = repair(&dir, &dir.join("copy"));
    assert!(!repaired && text.contains("stop it first"), "{text}");
    voters.cluster.kill(2);
    let (sound, text) = check(&log);
    assert!(sound && text.contains("preallocated space") && !text.contains("Ignoring"), "{text}");

    // A copy that is intact except for a torn tail is still the same voter.
    let segment = fs::OpenOptions::new().append(true).open(log.join(SEGMENT));
    segment.and_then(|mut segment| segment.write_all(&[7; 100])).expect("a torn tail");
    let (sound, text) = check(&dir);
    assert!(sound && text.contains(&format!("voter {before}")), "{text}");
    assert!(text.contains("Ignoring the last"), "{text}");
    let copy = TempDir::new().expect("a folder");
    let (repaired, text) = repair(&dir, copy.path());
    assert!(repaired && text.contains("never with both"), "{text}");
    voters.move_to(2, copy);
    voters.run(2);
    assert_eq!(voters.info(2, "linearizable_node"), before);
    assert_eq!(voters.info(2, "linearizable_is_voter"), "yes");
    assert_eq!(voters.until_done(2, "GET exact:billed"), 50);
    voters.cluster.kill(2);

    // With a flipped bit the repaired copy is another voter, whichever folder is named.
    let (log, copy) = (voters.log_of(2), TempDir::new().expect("a folder"));
    let dir = log.parent().expect("a folder").to_owned();
    damage(&log);
    assert!(!check(&dir).0 && !check(&log).0);
    let (repaired, text) = repair(&log, &copy.path().join("alone"));
    assert!(repaired && text.contains("acknowledged writes could be undone"), "{text}");
    assert!(!copy.path().join("alone").exists());
    let copy = TempDir::new().expect("a folder");
    let (repaired, text) = repair(&dir, copy.path());
    assert!(repaired && text.contains("acknowledged writes could be undone"), "{text}");
    let values = fs::read_to_string(copy.path().join("linearizable.resp")).expect("values");
    assert!(values.contains("$12\r\nexact:billed\r\n"), "{values}");
    voters.move_to(2, copy);
    voters.run(2);
    assert_eq!(voters.until_done(2, "GET exact:billed"), 50);
    assert_ne!(voters.info(2, "linearizable_node"), before);
    assert_eq!(voters.info(2, "linearizable_is_voter"), "no");
}
