//! Checks that docs/reference has the replies and an example of each command that Redis lacks, and
//! that the examples run as printed.

mod nodes;
mod replies;

use crate::manual::readme::session::{self, Step};
use crate::support::{print, wait_until, words};
use headcount_command::registry;
use nodes::Nodes;
use replies::Placeholders;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Instant;

/// Each line begins with the name of a command of Redis 7.0.
const REDIS_7: &str = include_str!("../../fixtures/redis_commands.txt");

/// The further commands of ours that COMMAND LIST of redis-server 8.8 has.
const REDIS_8: &str = "client|no-touch client|setinfo cluster|migration cluster|myshardid delex \
    digest hexpire hexpireat hexpiretime hgetdel hgetex hotkeys hotkeys|get hotkeys|help \
    hotkeys|reset hotkeys|start hotkeys|stop hpersist hpexpire hpexpireat hpexpiretime hpttl \
    hsetex httl increx msetex waitaof xackdel xcfgset xdelex xidmprecord xnack";

/// Forms of our own that have no row in the command table: the command, and a word of the form.
const FORMS: &[(&str, &str)] = &[
    ("CLUSTER VOTER", "LIST"),
    ("CLUSTER VOTER", "ADD"),
    ("CLUSTER VOTER", "REMOVE"),
    ("DEBUG", "STALL"),
    ("RESTORE", "MERGE"),
    ("PERSIST", "PERSIST"),
    ("PTTL", "PTTL"),
    ("TTL", "TTL"),
];

/// Reads that show what happens in the background. They are repeated until it has happened.
const POLLED: &[&str] = &["CLUSTER GETSLOTMIGRATIONS", "CLUSTER VOTER LIST", "COUNTER.INFO", "TS."];

#[test]
fn commands_of_our_own_have_replies_and_an_example() {
    let (commands, own) = (read("commands.md"), own_commands());
    assert!(own.iter().any(|name| name == "SADDEX"), "{own:?}");
    let forms = own.iter().map(|name| (name.as_str(), "")).chain(FORMS.iter().copied());
    let lacking: Vec<String> = forms
        .filter_map(|(name, word)| {
            let lack = check_documented(&commands, name, word).err()?;
            Some(format!("{name} {word} lacks {lack}"))
        })
        .collect();
    assert!(lacking.is_empty(), "{}", lacking.join("\n"));
}

#[test]
fn examples_run_as_printed() {
    let commands = read("commands.md");
    let pages: BTreeSet<&str> = links(&commands).map(|link| link.page).collect();
    assert!(pages.contains("cluster-commands.md"), "{pages:?}");
    for page in pages {
        type_page(page);
    }
}

/// Returns the commands and subcommands that neither Redis nor its Sentinel has.
fn own_commands() -> Vec<String> {
    let redis = REDIS_7.lines().filter_map(|line| line.split(' ').next());
    let redis: BTreeSet<&str> = redis.chain(REDIS_8.split(' ')).collect();
    let names = registry::all().iter().map(|entry| entry.full_name.as_str());
    let own = names.filter(|name| !redis.contains(name) && !name.starts_with("sentinel"));
    own.map(|name| name.replace('|', " ").to_ascii_uppercase()).collect()
}

/// Follows the link of a command in commands.md. The error says what is missing.
fn check_documented(commands: &str, name: &str, word: &str) -> Result<(), &'static str> {
    let link = links(commands).find(|link| link.command == name);
    let Link { page, target, .. } = link.ok_or("a row in reference_links.rs")?;
    let text = section(&read(page), |title| anchor(title) == target).ok_or("its section")?;
    if !text.contains("\n**Reply:** ") {
        return Err("a paragraph that begins with **Reply:**");
    }
    let is_example = |step: &Step| {
        format!("{} ", step.command).starts_with(&format!("{name} "))
            && step.command.contains(word)
            && !step.expected.starts_with("(error)")
    };
    steps(&text).find(is_example).map(drop).ok_or("an example that succeeds")
}

/// Types all sessions of a page from top to bottom, on the nodes that the page starts.
fn type_page(page: &str) {
    let text = read(page);
    let mut nodes = Nodes::start(&text);
    let (begun, mut placeholders) = (Instant::now(), Placeholders::default());
    for step in steps(&text) {
        let request = words::split(&placeholders.fill(&nodes.with_real_addresses(&step.command)));
        let shown = nodes.with_real_addresses(&step.expected);
        let mut printed = String::new();
        let mut is_as_shown = || {
            printed = print::show(&nodes.client(step.port).call(&request));
            placeholders.matches(
                &shown,
                &printed,
                replies::countdown(&step.command, begun.elapsed()),
            )
        };
        let has_passed = match POLLED.iter().any(|read| step.command.starts_with(read)) {
            true => wait_until("the reply is as shown", is_as_shown).is_ok(),
            false => is_as_shown(),
        };
        assert!(has_passed, "{page}: {}\nshown:\n{shown}\nprinted:\n{printed}", step.command);
    }
}

fn steps(text: &str) -> impl Iterator<Item = Step> + use<> {
    session::sessions(text).into_iter().flat_map(|session| session.steps)
}

/// A link from a command in commands.md to its examples.
struct Link<'t> {
    command: &'t str,
    page: &'t str,
    target: &'t str,
}

fn links(commands: &str) -> impl Iterator<Item = Link<'_>> {
    let lists = commands.lines().filter(|line| line.starts_with("- **"));
    lists.flat_map(|list| list.split('[').skip(1)).filter_map(|link| {
        let (command, rest) = link.split_once("](")?;
        let (page, target) = rest.split(')').next()?.split_once('#')?;
        Some(Link { command, page, target })
    })
}

/// Returns the lines between the first heading whose title is wanted and the next heading.
fn section(page: &str, is_wanted: impl Fn(&str) -> bool) -> Option<String> {
    let mut lines = page.lines();
    lines.find(|line| line.starts_with('#') && is_wanted(line.trim_start_matches(['#', ' '])))?;
    Some(lines.take_while(|line| !line.starts_with('#')).collect::<Vec<_>>().join("\n"))
}

fn anchor(title: &str) -> String {
    title.to_lowercase().replace(['.', ','], "").replace(' ', "-")
}

fn read(page: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/reference").join(page);
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{page}: {error}"))
}
