//! Runs clap on the arguments of a subcommand, and words its errors so that they show no password.

use super::subcommands::Subcommand;
use super::{CliError, Invocation};
use clap::error::{ContextKind, ErrorKind};
use clap::{Arg, Command, CommandFactory, FromArgMatches};
use std::error::Error;
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;

/// Returns the definition of all subcommands, from which the man page and the shell completions are
/// generated too.
pub fn command() -> Command {
    let mut command = Subcommand::command();
    command.build();
    command
}

/// Returns the help of the subcommand that `words` name.
pub(crate) fn help(words: &[&[u8]]) -> Result<Invocation, CliError> {
    let (mut command, name) = (command(), words.join(&b' ').escape_ascii().to_string());
    if let Some(subcommand) = command.find_subcommand_mut(&name) {
        return Ok(Invocation::Help(subcommand.render_help().to_string()));
    }
    let names: Vec<&str> = command.get_subcommands().map(Command::get_name).collect();
    let names = names.join(", ");
    Err(CliError::Usage(format!("There is no subcommand '{name}'. The subcommands are {names}")))
}

/// Parses the arguments that follow the name of a subcommand.
pub(crate) fn parse(name: &str, words: &[&[u8]]) -> Result<Invocation, CliError> {
    let mut command = command();
    let subcommand = command.find_subcommand_mut(name);
    let (words, verbatim) = split_verbatim(name, words);
    // With a value, `-h` names a host.
    let is_help = words.contains(&&b"--help"[..]) || words == [b"-h"];
    let Some(subcommand) = subcommand.filter(|_| !is_help) else { return help(&[name.as_bytes()]) };
    let usage = subcommand.render_usage();
    let invocation = disambiguate(subcommand, words).and_then(|words| {
        let words = words.into_iter().chain(verbatim.iter().map(|word| word.to_vec()));
        let words = words.map(OsString::from_vec);
        command
            .try_get_matches_from_mut(
                ["headcount", name].map(OsString::from).into_iter().chain(words),
            )
            .and_then(|matches| Subcommand::from_arg_matches(&matches))
            .map_err(|error| describe(&error, command.find_subcommand(name)))?
            .into_invocation()
    });
    invocation.map_err(|problem| {
        CliError::Usage(format!("{problem}\n{usage}\n`headcount help {name}` explains the options"))
    })
}

type Words<'a> = &'a [&'a [u8]];

/// Splits the subcommand's own arguments from those that it hands to a server or another program.
fn split_verbatim<'a>(name: &str, words: Words<'a>) -> (Words<'a>, Words<'a>) {
    match (name, words.iter().position(|word| *word == b"--")) {
        ("container", _) if words.first().is_some_and(|it| !it.starts_with(b"-")) => {
            words.split_at(1)
        }
        ("demo", Some(at)) => (&words[..at], &words[at + 1..]),
        _ => (words, &[]),
    }
}

/// Rewrites the arguments as `--option=value … -- operand …`, which clap can read in one way only.
///
/// Clap has no setting for these rules:
/// - A value may begin with one dash, and a password with two. But an option whose value is missing
///   must not take the next option for it, as in `--prefix $UNSET --keep-existing`.
/// - A short option is a word of its own. Otherwise `-again` would set the password `gain`.
/// - The operands of a subcommand that has no options may begin with a dash.
fn disambiguate(subcommand: &Command, words: &[&[u8]]) -> Result<Vec<Vec<u8>>, String> {
    let has_options = subcommand.get_opts().next().is_some();
    let find = |name: &[u8]| subcommand.get_arguments().find(|option| is_named(option, name));
    let is_switch = |name: &[u8]| find(name).is_some_and(|it| !it.get_action().takes_values());
    let (mut options, mut operands) = (Vec::new(), vec![b"--".to_vec()]);
    let mut words = words.iter().copied().peekable();
    while let Some(word) = words.next() {
        // `repair DIRECTORY --force` must not create a directory of that name.
        let is_option = match has_options {
            true => word.starts_with(b"-") && word != b"-",
            false => word.starts_with(b"--") && operands.len() > 1,
        };
        if !is_option {
            operands.push(word.to_vec());
            continue;
        }
        let name = word.split(|byte| *byte == b'=').next().unwrap_or_default();
        let option = find(name).ok_or_else(|| unknown_option(name))?;
        let is_value = |next: &&[u8]| match option.get_long() {
            Some("pass") => !is_switch(next),
            _ => !next.starts_with(b"--"),
        };
        let value = match name == word && !is_switch(name) {
            true => Some(words.next_if(is_value).ok_or_else(|| needs_value(name))?),
            false => None,
        };
        options.push(value.map_or_else(|| word.to_vec(), |value| [word, b"=", value].concat()));
    }
    Ok([options, operands].concat())
}

fn is_named(option: &Arg, name: &[u8]) -> bool {
    match name {
        [b'-', b'-', long @ ..] => option.get_long().is_some_and(|it| it.as_bytes() == long),
        [b'-', short] => option.get_short() == Some(char::from(*short)),
        _ => false,
    }
}

fn needs_value(name: &[u8]) -> String {
    format!("{} needs a value", name.escape_ascii())
}

/// Words the error for an unknown option. The rest of a word such as `-aSECRET` or `--passSECRET`
/// is left out.
fn unknown_option(word: &[u8]) -> String {
    let name_len = match word {
        [b'-', b'-', b'p', b'a', b's', b's', ..] => "--pass".len(),
        [b'-', b'-', ..] => {
            word.iter().take_while(|it| it.is_ascii_alphanumeric() || **it == b'-').count()
        }
        _ => 2,
    };
    match word.split_at_checked(name_len) {
        Some((name, [_, ..])) => format!(
            "unknown option '{}…'. An option begins with two dashes or has one letter, and its \
             value is the next argument",
            name.escape_ascii()
        ),
        _ => format!("unknown option '{}'", word.escape_ascii()),
    }
}

/// Words an error of clap in one line. Clap's own text is used only where it quotes no argument,
/// because an argument in the wrong position may be a password or an address that contains one.
fn describe(error: &clap::Error, subcommand: Option<&Command>) -> String {
    let context = |kind| error.get(kind).map(ToString::to_string).unwrap_or_default();
    let argument = context(ContextKind::InvalidArg);
    let name = argument.split(' ').next().unwrap_or_default();
    match (error.kind(), error.source()) {
        (ErrorKind::ValueValidation, Some(message)) => message.to_string(),
        (ErrorKind::UnknownArgument, _) => "there are too many arguments".to_owned(),
        (ErrorKind::MissingRequiredArgument, _) => {
            let missing = argument.split(", ").next().unwrap_or_default();
            let mut known = subcommand.into_iter().flat_map(Command::get_arguments);
            let help = known.find(|it| it.to_string() == missing).and_then(Arg::get_help);
            format!("{missing} is missing. {}", help.map(ToString::to_string).unwrap_or_default())
        }
        (ErrorKind::TooManyValues, _) => format!("{name} takes no value"),
        (ErrorKind::InvalidValue, _) => match &*context(ContextKind::ValidValue) {
            "" => needs_value(name.as_bytes()),
            valid => format!("{name} has to be one of {valid}"),
        },
        _ => {
            let text = error.to_string();
            let problem = text.trim_start_matches("error: ").split("\n\n").next();
            problem.unwrap_or_default().split_whitespace().collect::<Vec<_>>().join(" ")
        }
    }
}
