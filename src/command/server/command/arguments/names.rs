//! Properties of arguments that cannot be derived from a command's synopsis: types, names of
//! groups, and versions. `facts.txt` has them.

use super::ArgumentKind;
use crate::server::command::facts::find;
use crate::table::KeyPositions;

/// The name of a block that can be repeated.
pub(crate) const REPEATED: &str = "data";

/// The scope of facts about all commands.
const ANY: &str = "*";

/// Returns the type of the value `word`, which may follow a `token`.
pub(crate) fn kind(command: &str, token: &str, word: &str) -> ArgumentKind {
    find(&[command, token, ANY], "type", word)
        .and_then(ArgumentKind::named)
        .unwrap_or(ArgumentKind::String)
}

/// Returns the name of the value `word`, which may follow a `token`.
pub(crate) fn value(command: &str, token: &str, word: &str) -> String {
    find(&[command, token, ANY], "name", word).unwrap_or(word).to_owned()
}

/// Returns the name of the literal `word`.
pub(crate) fn token(command: &str, word: &str) -> String {
    find(&[command], "name", word).map_or_else(|| word.to_ascii_lowercase(), str::to_owned)
}

/// Returns the name of the group that follows `token` and begins with `word`.
pub(crate) fn group(command: &str, token: &str, word: &str) -> String {
    let default = if token.is_empty() { word } else { token };
    let known = find(&[command, token, ANY], "group", word);
    // A group that follows a token is named after the token. TYPE is too general for that.
    match known.filter(|_| token.is_empty() || token == "TYPE") {
        Some(name) => name.to_owned(),
        None => default.to_ascii_lowercase(),
    }
}

/// Returns the name of a group if an earlier group of the command already has the name `name`.
pub(crate) fn second_name(name: &str) -> String {
    find(&[ANY], "second", name).unwrap_or(name).to_owned()
}

/// Whether the value `word` after `token` is a key at `place`.
pub(crate) fn introduces(token: &str, word: &str, place: KeyPositions) -> bool {
    match place {
        KeyPositions::Unknown => matches!(token, "BY" | "GET"),
        KeyPositions::StoreOption => token == "STORE",
        KeyPositions::AfterWord { word, .. } => token == word,
        KeyPositions::Streams { .. } => token == "STREAMS" && word == "key",
        _ => false,
    }
}
