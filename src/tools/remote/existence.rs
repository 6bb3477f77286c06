//! Finds out which of many keys exist.
//!
//! Usually all of them exist or none does, which one EXISTS tells for a whole chunk of keys. Each
//! key is asked for by itself only if its chunk has another count, or is refused.

use super::{CommandBatch, CommandRunner, RemoteError, ask, ask_each, config_value, info, receive};
use headcount_client::Reply;
use headcount_resp::info_text::numbered;

/// Maximum number of keys in one EXISTS. The server locks all of them at once.
const CHUNK_KEYS: usize = 128;

/// Returns the reply of EXISTS for each key. No other reply may be outstanding.
pub(crate) fn existence(
    runner: &mut dyn CommandRunner,
    keys: &[&[u8]],
) -> Result<Vec<Reply>, RemoteError> {
    let commands = keys.chunks(CHUNK_KEYS).map(|chunk| [&[&b"EXISTS"[..]], chunk].concat());
    CommandBatch::from_iter(commands).send(runner)?;
    let mut replies = Vec::with_capacity(keys.len());
    let (mut unclear, mut positions) = (Vec::new(), Vec::new());
    for chunk in keys.chunks(CHUNK_KEYS) {
        let (start, end) = (replies.len(), replies.len() + chunk.len());
        match receive(runner)? {
            reply if chunk.len() == 1 => replies.push(reply),
            Reply::Integer(count) if count == 0 || count == chunk.len() as i64 => {
                replies.resize_with(end, || Reply::Integer(count.signum()));
            }
            _ => {
                replies.resize_with(end, || Reply::Null);
                unclear.extend_from_slice(chunk);
                positions.extend(start..end);
            }
        }
    }
    for (at, reply) in positions.into_iter().zip(ask_each(runner, b"EXISTS", &unclear)?) {
        replies[at] = reply;
    }
    Ok(replies)
}

/// Whether the selected database is known to have no keys. DBSIZE alone does not tell, because it
/// may leave out linearizable keys and those of other groups.
pub(crate) fn is_database_empty(runner: &mut dyn CommandRunner) -> Result<bool, RemoteError> {
    Ok(ask(runner, &[b"DBSIZE"])? == Reply::Integer(0)
        && config_value(runner, "linearizable-prefix")?.is_some_and(|it| it.is_empty())
        && info(runner, "replication")?.is_some_and(|it| numbered(&it, "group").count() <= 1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::remote::call;
    use headcount_command::LocalClient;

    #[test]
    fn a_database_is_empty_until_it_has_a_key() {
        let mut server = LocalClient::scratch();
        assert!(is_database_empty(&mut server).expect("replies"));
        call(&mut server, &[b"SET", b"key", b"value"]).expect("a reply");
        assert!(!is_database_empty(&mut server).expect("replies"));
    }

    #[test]
    fn each_key_gets_its_own_reply_whatever_the_others_of_its_chunk_are() {
        let exists = |at: usize| at < CHUNK_KEYS || at >= 2 * CHUNK_KEYS && at.is_multiple_of(2);
        let names: Vec<String> = (0..=3 * CHUNK_KEYS).map(|at| at.to_string()).collect();
        let keys: Vec<&[u8]> = names.iter().map(String::as_bytes).collect();
        let mut server = LocalClient::scratch();
        for (_, key) in keys.iter().enumerate().filter(|(at, _)| exists(*at)) {
            call(&mut server, &[b"SET", key, b"value"]).expect("a reply");
        }
        let expected = (0..keys.len()).map(|at| Reply::Integer(exists(at).into()));
        assert_eq!(existence(&mut server, &keys).expect("replies"), Vec::from_iter(expected));
    }
}
