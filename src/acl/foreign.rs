//! The commands and categories that Redis (6.2 to 8.10), Valkey (up to 9.1) and their bundled
//! modules have, and this server lacks. COMMAND LIST and ACL CAT of a new release show what to add.

const CATEGORIES: &str = "array bloom cms cuckoo json search tdigest timeseries topk";

/// The commands without subcommands.
const COMMANDS: &str = "\
    arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget \
    armset arnext arop arring arscan arseek arset \
    clusterscan failover host: migrate post psync replconf sflush stralgo sync trimslots \
    ts.add ts.alter ts.create ts.createrule ts.decrby ts.del ts.deleterule ts.get ts.incrby \
    ts.info ts.madd ts.mget ts.mrange ts.mrevrange ts.queryindex \
    vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim";

const SUBCOMMANDS: &[(&str, &str)] = &[
    ("backup", "abort cleanup help list seal start status"),
    ("client", "capa import-source"),
    (
        "cluster",
        "addslots addslotsrange bumpepoch delslots delslotsrange failover flushslot flushslots \
         replicate saveconfig set-config-epoch setslot slot-stats syncslots",
    ),
    ("commandlog", "get help len reset"),
    ("himport", "discard discardall prepare set"),
    ("module", "load loadex unload"),
    (
        "sentinel",
        "ckquorum config debug failover flushconfig get-primary-addr-by-name info-cache \
         is-master-down-by-addr is-primary-down-by-addr monitor myid pending-scripts primaries \
         primary remove reset set simulate-failure",
    ),
];

/// The words before the dot in the commands of modules. This server has no command that begins so,
/// so a misspelt one leaves nothing allowed.
const MODULES: &str = "_ft bf cf cms ft json search tdigest timeseries topk";

/// Whether Redis or Valkey accepts a rule in lower case, such as `-migrate` or `+@json`, on a name
/// that this server lacks.
pub(crate) fn accepts(rule: &[u8]) -> bool {
    let text = str::from_utf8(rule).ok();
    let Some((sign, name)) = text.and_then(|text| text.split_at_checked(1)) else { return false };
    if let Some(category) = name.strip_prefix('@') {
        return has(CATEGORIES, category);
    }
    let (command, word) = name.split_once('|').map_or((name, None), |it| (it.0, Some(it.1)));
    if let Some((_, subcommands)) = SUBCOMMANDS.iter().find(|(known, _)| *known == command) {
        return word.is_none_or(|word| has(subcommands, word));
    }
    if let Some((module, rest)) = command.split_once('.')
        && has(MODULES, module)
    {
        return is_name(rest) && word.is_none_or(is_name);
    }
    // A first argument can be allowed, but not forbidden.
    has(COMMANDS, command) && word.is_none_or(|word| sign == "+" && is_name(word))
}

fn has(names: &str, name: &str) -> bool {
    names.split(' ').any(|known| known == name)
}

fn is_name(word: &str) -> bool {
    !word.is_empty() && word.chars().all(|it| it.is_ascii_alphanumeric() || "_-".contains(it))
}
