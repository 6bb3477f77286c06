//! CONFIG REWRITE: writes the current configuration to the file that the server was started with.

use crate::request::shared_users;
use crate::request::users::{digests_of_config, user_lines};
use crate::server::replace_file::{failure, replace_file};
use crate::{Call, CommandError};
use headcount_config::{Config, RewriteScope};
use headcount_node::Node;
use std::path::Path;
use std::{fs, io};

pub(crate) fn rewrite(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    write(call, RewriteScope::Changed)
}

pub(crate) fn rewrite_all(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    write(call, RewriteScope::All)
}

fn write(call: &mut Call<'_, '_>, extent: RewriteScope) -> Result<(), CommandError> {
    let Some(path) = call.node.config_file.as_deref() else {
        return Err(CommandError::fixed("ERR The server is running without a config file"));
    };
    let config = with_users(call.node);
    if let Err(error) = rewrite_file(path, &config, extent) {
        let reason = failure(path, &error);
        tracing::warn!("CONFIG REWRITE of {} failed: {reason}", path.display());
        return Err(CommandError::text(format!("ERR Rewriting config file: {reason}")));
    }
    let digests = digests_of_config(&config);
    shared_users::note(call, |edits| {
        edits.password = Some(digests.password);
        if config.users.file.is_none() {
            edits.lines = Some(digests.lines);
        }
    });
    tracing::info!("CONFIG REWRITE executed with success.");
    call.reply.ok();
    Ok(())
}

/// Returns the configuration with a `user` line for each current user. There are no such lines if
/// the users are kept in an ACL file.
fn with_users(node: &Node) -> Config {
    let mut config = Config::clone(&node.config());
    if config.users.file.is_some() {
        config.users.lines.clear();
        return config;
    }
    config.users.lines = user_lines(node);
    // A `requirepass` that ACL SETUSER has revoked would contradict the line of the default user.
    let default = node.access.default_account().user();
    let is_valid = |password: &Vec<u8>| !default.needs_no_password() && default.admits(password);
    if default.is_enabled() && !config.requirepass.as_ref().is_none_or(is_valid) {
        // An empty password is a valid value.
        let _ = config.apply("requirepass", &[""]);
    }
    config
}

fn rewrite_file(path: &Path, config: &Config, extent: RewriteScope) -> io::Result<()> {
    let old = match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        old => old?,
    };
    replace_file(path, &headcount_config::rewrite(&old, config, extent))
}
