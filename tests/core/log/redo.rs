//! The redo file continues the log by all that it has confirmed, and by nothing else.

use headcount_log::{LogIdentity, Redo, RedoDraft, RedoWriter};

const IDENTITY: LogIdentity = LogIdentity { node: 7, incarnation: 1 };

type Writer = RedoWriter<Vec<u8>>;

fn writer(bytes: usize) -> Writer {
    RedoWriter::new(vec![0; bytes], IDENTITY, 1, 10)
}

fn records<'a>(payloads: &'a [&str]) -> impl ExactSizeIterator<Item = (u8, &'a [u8])> {
    payloads.iter().map(|payload| (1, payload.as_bytes()))
}

fn draft(id: u64, head: &'static str, body: &'static str) -> Option<RedoDraft<'static>> {
    Some(RedoDraft { id, head: head.as_bytes(), body: body.as_bytes() })
}

/// The records and the draft that a start finds in `file` if the log ends with the record `last`.
fn found(file: &[u8], last: u64) -> String {
    let Redo { records, draft } = Redo::parse(file, IDENTITY.node, last);
    let payloads = records.into_iter().map(|(_, payload)| payload).chain(draft);
    payloads.map(|it| String::from_utf8(it).expect("a word")).collect::<Vec<_>>().join(" ")
}

#[test]
fn a_draft_has_its_last_head_and_all_of_its_body() {
    let mut redo = writer(1_000);
    assert!(redo.keep(records(&[]), draft(1, "1:", "a")));
    assert!(redo.keep(records(&["x"]), draft(1, "3:", "abc")));
    assert_eq!(found(redo.memory(), 10), "x 3:abc");
    assert!(redo.keep(records(&["x", "y"]), draft(2, "1:", "d")));
    assert_eq!(found(redo.memory(), 10), "x y 1:d");
    assert_eq!(Redo::parse(redo.memory(), 8, 10), Redo::default(), "the file of another node");
}

#[test]
fn a_record_group_stays_until_the_log_has_it() {
    let mut redo = writer(1_000);
    redo.close_group(records(&["a", "b"]));
    redo.close_group(records(&["c"]));
    assert!(redo.keep(records(&["d"]), None));
    let after = [9, 10, 11, 13, 14].map(|last| found(redo.memory(), last));
    assert_eq!(after, ["", "a b c d", "b c d", "d", ""]);
}

#[test]
fn nothing_is_confirmed_after_a_record_that_did_not_fit_until_the_log_has_it() {
    let (mut redo, long) = (writer(400), "x".repeat(200));
    assert!(!redo.keep(records(&["a", &long]), None));
    redo.close_group(records(&["a", &long]));
    assert!(!redo.keep(records(&["b"]), None));
    assert_eq!(found(redo.memory(), 10), "a");
    redo.note_logged(12);
    assert!(redo.keep(records(&["b"]), None));
    assert_eq!(found(redo.memory(), 12), "b");
}

#[test]
fn records_that_the_log_has_left_out_are_withdrawn() {
    let mut redo = writer(1_000);
    redo.close_group(records(&["a", "b", "c"]));
    redo.check_numbers(11);
    assert_eq!([10, 11].map(|last| found(redo.memory(), last)), ["", ""]);
    redo.note_logged(11);
    assert!(redo.keep(records(&["d"]), None));
    assert_eq!(found(redo.memory(), 11), "d");
}

#[test]
fn a_damaged_or_short_file_yields_a_beginning_of_its_records() {
    let mut redo = writer(300);
    redo.close_group(records(&["a", "b"]));
    assert!(redo.keep(records(&["c", "d"]), None));
    for at in 0..300 {
        let mut file = redo.memory().to_vec();
        file[at] ^= 0x40;
        assert!("a b c d".starts_with(&found(&file, 10)), "byte {at}");
        assert!("a b c d".starts_with(&found(&redo.memory()[..at], 10)), "{at} bytes");
    }
}
