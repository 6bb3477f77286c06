//! Reads a transcript for a topology: which exceptions apply to its steps, and which keys they use.

use std::collections::{BTreeSet, HashMap};

use headcount_base::key_slot;

use super::connections::TAG;
use super::file::{Block, Rules, Step};
use crate::support::words;
use crate::topology::Topology;
use crate::topology::exceptions::{self, Case, Exception, Treatment};
use crate::topology::keys::{self, name};

/// Commands that may refer to keys by more than their key arguments, so that a hash tag on these
/// would change the replies.
const NAMING_KEYS: &[&str] = &["EVAL", "EVAL_RO", "FCALL", "FCALL_RO", "KEYS", "SCAN", "ACL"];

pub struct PlannedStep<'t> {
    pub step: &'t Step,
    pub rules: &'t Rules,
    /// The command as it is sent.
    pub words: Vec<Vec<u8>>,
    pub has_keys: bool,
    /// Whether the connection is in a transaction or watches keys when the step begins.
    pub is_in_transaction: bool,
    pub is_in_multi: bool,
    pub exceptions: Vec<&'static Exception>,
}

impl PlannedStep<'_> {
    pub fn has(&self, treatment: &Treatment) -> bool {
        self.exceptions.iter().any(|exception| exception.treatment == *treatment)
    }

    /// Whether the step has its expected reply only on a node that has all slots.
    pub fn needs_all_slots(&self) -> bool {
        let needs =
            |it: &&Exception| matches!(it.treatment, Treatment::Local | Treatment::Refused(_));
        self.exceptions.iter().any(needs)
    }
}

/// Returns the steps of each block. If commands of the file need their keys in one slot, all keys
/// get a hash tag where that is possible.
pub fn plan<'t>(topology: Topology, path: &str, blocks: &'t [Block]) -> Vec<Vec<PlannedStep<'t>>> {
    let plain = plan_with_tag(topology, path, blocks, "");
    let steps = || plain.iter().flatten();
    let has_several_slots = steps()
        .filter(|step| !step.has(&Treatment::Local))
        .any(|step| step.exceptions.iter().any(|it| it.kind == Some("several slots")));
    if has_several_slots && !steps().any(|step| names_keys(&step.words)) {
        return plan_with_tag(topology, path, blocks, TAG);
    }
    plain
}

/// The transaction of a connection.
#[derive(Default)]
struct Transaction {
    is_in_multi: bool,
    /// The slots of the watched keys and the queued commands.
    slots: BTreeSet<u16>,
}

fn plan_with_tag<'t>(
    topology: Topology,
    path: &str,
    blocks: &'t [Block],
    tag: &str,
) -> Vec<Vec<PlannedStep<'t>>> {
    let mut transactions: HashMap<&str, Transaction> = HashMap::new();
    let mut plan_step = |step: &'t Step, rules: &'t Rules| {
        let mut words = words::split(&step.command);
        let positions = keys::positions(&words);
        for at in positions.iter().chain(&tracked_prefixes(&words)) {
            keys::prepend(tag, &mut words[*at]);
        }
        let mut slots: BTreeSet<u16> = positions.iter().map(|at| key_slot(&words[*at])).collect();
        let transaction = transactions.entry(&step.connection).or_default();
        let is_in_multi = transaction.is_in_multi;
        let is_in_transaction = is_in_multi || !transaction.slots.is_empty();
        if is_in_multi || name(&words) == "WATCH" {
            transaction.slots.append(&mut slots);
            slots.clone_from(&transaction.slots);
        } else if keys::is_split(&words) {
            slots.clear();
        }
        match name(&words).as_str() {
            "MULTI" if words.len() == 1 => transaction.is_in_multi = true,
            "EXEC" if is_in_multi => *transaction = Transaction::default(),
            "DISCARD" if is_in_multi && words.len() == 1 => *transaction = Transaction::default(),
            "UNWATCH" if !is_in_multi => *transaction = Transaction::default(),
            "RESET" | "QUIT" => *transaction = Transaction::default(),
            _ => {}
        }
        let kinds = [
            ("in MULTI", is_in_multi),
            ("several slots", slots.len() > 1),
            ("undeclared keys", may_use_undeclared_keys(&words, positions.len())),
            ("patterns", has_sort_patterns(&words)),
            ("no reply", step.expected == "(no reply)"),
        ];
        let kinds: Vec<&str> = kinds.iter().filter(|it| it.1).map(|it| it.0).collect();
        let case = Case { path, command: &words, kinds: &kinds };
        let exceptions = exceptions::of(topology).filter(|it| it.applies_to(case)).collect();
        let has_keys = !positions.is_empty();
        PlannedStep { step, rules, words, has_keys, is_in_transaction, is_in_multi, exceptions }
    };
    let plan_block =
        |block: &'t Block| block.steps.iter().map(|step| plan_step(step, &block.rules)).collect();
    blocks.iter().map(plan_block).collect()
}

/// The positions of the key prefixes of CLIENT TRACKING.
fn tracked_prefixes(words: &[Vec<u8>]) -> Vec<usize> {
    let is_prefix = |at: &usize| words[at - 1].eq_ignore_ascii_case(b"PREFIX");
    (1..words.len()).filter(|at| name(words) == "CLIENT" && is_prefix(at)).collect()
}

fn names_keys(words: &[Vec<u8>]) -> bool {
    NAMING_KEYS.contains(&name(words).as_str()) || has_sort_patterns(words)
}

fn has_sort_patterns(words: &[Vec<u8>]) -> bool {
    let is_option = |word: &Vec<u8>| [&b"BY"[..], b"GET"].contains(&&*word.to_ascii_uppercase());
    name(words).starts_with("SORT") && words.iter().any(is_option)
}

/// Whether a script without declared keys calls commands, as far as the request shows that.
fn may_use_undeclared_keys(words: &[Vec<u8>], declared: usize) -> bool {
    let calls = || words.get(1).is_some_and(|text| text.windows(4).any(|part| part == b"call"));
    match name(words).as_str() {
        "EVAL" | "EVAL_RO" => declared == 0 && calls(),
        "FCALL" | "FCALL_RO" => declared == 0,
        _ => false,
    }
}
