//! The commands that run other commands.

use super::samples::{Request, entry, keys, parse};
use headcount_command::table::{Flags, Reach};

/// The script that runs its arguments as a command.
const SCRIPT: &str = "\"return redis.pcall(unpack(ARGV))\"";

/// The library with a function that does the same, and one that counts its keys.
pub const LIBRARY: &str = "#!lua name=wrappers
redis.register_function('run', function(_, args) return redis.pcall(unpack(args)) end)
redis.register_function{function_name='count', callback=function(keys) return #keys end, flags={'no-writes'}}";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wrapper {
    Once,
    Synced,
    Multi,
    Eval,
    EvalReadOnly,
    Fcall,
}

use Wrapper::{Eval, EvalReadOnly, Fcall, Multi, Once, Synced};

/// The combinations that are tried, each from the inside out. MULTI is no single request, so it
/// comes last; `samples.txt` has it as a command for the others.
pub const NESTINGS: &[&[Wrapper]] = &[
    &[Once],
    &[Synced],
    &[Multi],
    &[Eval],
    &[EvalReadOnly],
    &[Fcall],
    &[Once, Once],
    &[Once, Synced],
    &[Once, Multi],
    &[Once, Eval],
    &[Once, Fcall],
    &[Eval, Once],
    &[Eval, Synced],
    &[Eval, Multi],
    &[Fcall, Once],
];

/// A request within wrappers.
pub struct Wrapped {
    pub requests: Vec<Request>,
    /// Whether one of the wrappers does not take what is inside it.
    pub is_refused: bool,
}

pub fn wrap(request: &Request, nesting: &[Wrapper]) -> Wrapped {
    let keys = keys(request);
    let with_keys = |head: &str| [parse(&format!("{head} {}", keys.len())), keys.clone()].concat();
    let (mut request, mut is_refused) = (request.clone(), false);
    for wrapper in nesting {
        is_refused |= wrapper.refuses(&request);
        let head = match wrapper {
            Once => parse("ONCE %token"),
            Synced => parse("SYNCED 600000"),
            Eval => with_keys(&format!("EVAL {SCRIPT}")),
            EvalReadOnly => with_keys(&format!("EVAL_RO {SCRIPT}")),
            Fcall => with_keys("FCALL run"),
            Multi => {
                return Wrapped {
                    requests: vec![parse("MULTI"), request, parse("EXEC")],
                    is_refused,
                };
            }
        };
        request.splice(..0, head);
    }
    Wrapped { requests: vec![request], is_refused }
}

impl Wrapper {
    fn refuses(self, request: &Request) -> bool {
        let row = entry(request).command;
        let has = |flag| row.flags.has(flag);
        let names_keys =
            !row.keys.is_empty() && matches!(row.reach, Reach::Keys | Reach::Databases);
        match self {
            Once => !has(Flags::WRITE) || !names_keys,
            Synced => {
                let blocks = has(Flags::BLOCKING)
                    && (!row.name.starts_with("xread") || request.contains(&b"BLOCK".to_vec()));
                blocks || keys(request).is_empty() || matches!(row.name, "synced" | "watch")
            }
            Multi => has(Flags::NO_MULTI) || row.name == "watch",
            Eval | Fcall => has(Flags::NOSCRIPT),
            EvalReadOnly => has(Flags::NOSCRIPT) || has(Flags::WRITE) || has(Flags::MAY_WRITE),
        }
    }
}
