//! Tests of what the replies of a server mean for the summary of an import.

use super::*;
use std::collections::VecDeque;
use std::io;

/// A server with prepared replies.
struct PreparedReplies(VecDeque<Reply>);

impl CommandRunner for PreparedReplies {
    fn send(&mut self, _: &[u8]) -> io::Result<()> {
        Ok(())
    }

    fn receive(&mut self) -> io::Result<Reply> {
        self.0.pop_front().ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
    }
}

/// An MSET does not say which of its keys is refused.
#[test]
fn strings_of_a_refused_mset_are_written_one_by_one() {
    let refusal = Reply::Error(b"NOPERM No permissions to access a key".to_vec());
    let done = Reply::Simple(b"OK".to_vec());
    let mut runner = PreparedReplies([refusal.clone(), done, refusal].into());
    let mut sender = KeySender::new(&mut runner, &ImportSettings::default());
    for key in [b"one", b"two"] {
        sender.add_string(key, b"text", None).expect("room");
    }
    sender.finish().expect("all replies");
    assert_eq!(sender.summary.keys(), 1);
    assert_eq!(sender.summary.problems().as_deref(), Some("1 key not imported"));
}

#[test]
fn a_key_that_may_exist_in_an_unreachable_group_is_not_overwritten() {
    for code in ["CLUSTERDOWN", "UNAVAILABLE", "UNKNOWN"] {
        let failure = Reply::Error(format!("{code} no answer").into_bytes());
        let mut runner = PreparedReplies([failure, Reply::Integer(1)].into());
        let keeping = ImportSettings { existing: ExistingKeys::Keep, ..Default::default() };
        let mut sender = KeySender::new(&mut runner, &keeping);
        sender.add(Kind::Set, b"key", &[KeyCommand::new("SADD", ["a"])], true).expect("room");
        sender.mark_last();
        let error = sender.finish().expect_err("the import stops");
        assert!(error.to_string().contains(code), "{error}");
    }
}

/// In files of KeyDB the deadlines of members come after their key.
#[test]
fn a_key_with_a_refused_deadline_is_not_imported() {
    let refusal = Reply::Error(b"ERR invalid expire time".to_vec());
    let replies = [Reply::Integer(0), Reply::Integer(1), refusal.clone(), refusal];
    let mut runner = PreparedReplies(replies.into());
    let mut sender = KeySender::new(&mut runner, &ImportSettings::default());
    for (names, begins) in [(["UNLINK", "SADD"], true), (["PEXPIREMEMBERAT"; 2], false)] {
        let commands = names.map(|name| KeyCommand::new(name, ["a"]));
        sender.add(Kind::Set, b"key", &commands, begins).expect("room");
        if begins {
            sender.mark_last();
        }
    }
    sender.finish().expect("all replies");
    assert_eq!(sender.summary.keys(), 0);
    assert_eq!(sender.summary.problems().as_deref(), Some("1 key not imported"));
}

#[test]
fn only_the_strings_that_differ_are_kept_if_the_server_has_some() {
    let mut server = headcount_command::LocalClient::scratch();
    ask(&mut server, &[b"MSET", b"same", b"1", b"other", b"2"]).expect("a reply");
    let refusing = ImportSettings { existing: ExistingKeys::Refuse, ..Default::default() };
    let mut sender = KeySender::new(&mut server, &refusing);
    for key in ["new", "same", "other"] {
        sender.add_string(key.as_bytes(), b"1", None).expect("room");
    }
    sender.finish().expect("all replies");
    assert_eq!((sender.summary.keys(), sender.summary.kept), (2, 1));
    let strings = ask(&mut server, &[b"MGET", b"new", b"other"]).expect("a reply");
    assert_eq!(strings, Reply::Array(vec![Reply::Bulk("1".into()), Reply::Bulk("2".into())]));
}
