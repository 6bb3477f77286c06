//! Directives of users, passwords and permissions.

use super::Mutability::{AtRunTime, AtStart};
use super::text::{path_bytes, path_of};
use super::{
    Directive, DirectiveSection, LONG_MAX, ValueKind, Visibility, choice, number, optional_path,
    secret, secret_file,
};
use crate::number::Unit;
use crate::renaming::RENAME_COMMAND;
use crate::{Permission, PubsubDefault, Secret, users};
use std::path::Path;

pub(crate) const SECURITY: DirectiveSection = DirectiveSection {
    title: "Security",
    directives: &[
        Directive::new(
            "acl-pubsub-default",
            AtRunTime,
            choice!(users.channels, PubsubDefault),
            "Pub/Sub channels that new users may access: all or none.",
        ),
        Directive::new(
            "aclfile",
            AtStart,
            optional_path!(users.file),
            "File from which users are loaded at startup and by ACL LOAD, and to which ACL SAVE writes them.
It cannot be combined with `user` lines in the configuration.",
        ),
        Directive::new(
            "acllog-max-len",
            AtRunTime,
            number!(users.log_max_len, Plain, 0..=LONG_MAX),
            "Maximum number of entries in ACL LOG.",
        ),
        Directive::new(
            "enable-debug-command",
            AtStart,
            choice!(enable.debug_command, Permission),
            "Who may use DEBUG: nobody (no), everybody (yes), or clients on this machine (local).",
        ),
        Directive::new(
            "enable-protected-configs",
            AtStart,
            choice!(enable.protected_configs, Permission),
            "Who may change protected directives with CONFIG SET; same values as enable-debug-command.",
        ),
        Directive::new(
            "rename-command",
            AtStart,
            ValueKind::Words(RENAME_COMMAND),
            "A command and its new name for clients; `\"\"` disables the command.
The line may be repeated. ACL rules still use the original names.",
        )
        .visibility(Visibility::FilesOnly),
        Directive::new(
            "requirepass",
            AtRunTime,
            secret!(Password),
            "Password of the default user, which clients send with AUTH; if empty, none is needed.
The password also applies if a `user` line or the aclfile defines the default user without a password. If the
default user is defined with different passwords only, the server does not start.",
        )
        .sensitive(),
        Directive::new(
            "requirepass-file",
            AtStart,
            secret_file!(Password),
            "File whose only line is the value of requirepass. Of the two directives, the later one counts.
A relative path begins where the server is started. CONFIG SET with the present path reads the file again.",
        ),
        Directive::new(
            "user",
            AtStart,
            ValueKind::Words(users::USER),
            "A user and its ACL rules, as for ACL SETUSER. One line per user.",
        )
        .sensitive()
        .visibility(Visibility::FilesOnly),
    ],
};
