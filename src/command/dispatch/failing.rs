//! The replies to commands that failed.

use super::*;

impl Batch<'_, '_> {
    /// Writes and counts the error of a command that failed. `error` is `None` if it panicked.
    pub(super) fn reply_failure(
        &self,
        entry: &CommandEntry,
        error: Option<CommandError>,
        session: &mut Session,
        out: &mut Vec<u8>,
    ) {
        let text = match error {
            Some(CommandError::Reply(text)) => text,
            Some(CommandError::Script(failure)) => {
                ReplyWriter::new(out, session.protocol).error_bytes(&failure.text);
                if !failure.is_counted {
                    self.node.stats.error(&String::from_utf8_lossy(&failure.text));
                }
                return;
            }
            Some(CommandError::NeedsExclusive | CommandError::Contended | CommandError::Heavy) => {
                tracing::error!(
                    "command '{}' has not locked its own keys. This is a bug: please report it",
                    entry.full_name
                );
                INTERNAL.into()
            }
            None => {
                tracing::error!("command '{}' panicked; its client is closed", entry.full_name);
                session.stop_waiting(&self.node.keyspace);
                session.after = After::Close;
                INTERNAL.into()
            }
        };
        ReplyWriter::new(out, session.protocol).error(&text);
        self.node.stats.error(&text);
    }
}
