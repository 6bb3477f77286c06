//! Draws the overview as text: the problems, the totals, the groups with their nodes, the links
//! between regions, the tunnels, the moves, and the prefixes.

use super::style::{Style, Tone};
use super::table::{self, Align, TableCell};
use crate::remote::{bar, keys};
use headcount_base::UnixMs;
use headcount_node::health::text::{grouped, size, time};
use headcount_node::health::{
    GroupOverview, GroupState, Move, MovePhase, NodeOverview, NodeState, Overview, Problem,
    RegionLink, Severity, Tunnel,
};

/// Maximum length of a line of prose.
const WIDTH: usize = 100;
/// The indentation of the lines below a problem's title, as long as the longest severity.
const INDENT: &str = "          ";
/// The placeholder for a statistic that is not known.
const UNKNOWN: &str = "?";

const COLUMNS: [(&str, Align); 11] = [
    ("NODE", Align::Left),
    ("ID", Align::Left),
    ("REGION", Align::Left),
    ("STATE", Align::Left),
    ("SLOTS", Align::Right),
    ("KEYS", Align::Right),
    ("MEMORY", Align::Right),
    ("OPS/S", Align::Right),
    ("LAG", Align::Right),
    ("VERSION", Align::Left),
    ("LAST BACKUP", Align::Left),
];
type NodeTableRow = [TableCell; COLUMNS.len()];

/// Returns the text of the whole screen. With `uses_tls`, nodes are named by their ports for TLS.
pub(crate) fn draw(overview: &Overview, uses_tls: bool, style: Style) -> String {
    let mut parts = Vec::new();
    if overview.is_well() {
        parts.push(style.paint(Tone::Good, "All is well") + "\n");
    } else if overview.problems.list.iter().all(|problem| problem.severity == Severity::Hint) {
        parts.push(style.paint(Tone::Doubtful, "Not all nodes are up") + "\n");
    }
    parts.extend(overview.problems.list.iter().map(|it| problem(it, overview.time_ms, style)));
    parts.push(totals(overview) + "\n");
    parts.push(nodes(overview, uses_tls, style));
    if !overview.region_links.is_empty() {
        parts.push(region_links(&overview.region_links, style));
    }
    if !overview.tunnels.is_empty() {
        parts.push(tunnels(&overview.tunnels, style));
    }
    if !overview.moves.is_empty() {
        parts.push(moves(&overview.moves, style));
    }
    if !overview.prefixes.is_empty() {
        let lines = overview.prefixes.iter();
        parts.push(lines.map(|(name, all)| format!("{name}: {}\n", all.join(" "))).collect());
    }
    parts.join("\n")
}

fn problem(problem: &Problem, now_ms: UnixMs, style: Style) -> String {
    let (tone, label) = match problem.severity {
        Severity::Critical => (Tone::Bad, "CRITICAL"),
        Severity::Warning => (Tone::Doubtful, "WARNING"),
        Severity::Hint => (Tone::Soft, "HINT"),
    };
    let title = match now_ms.since(problem.since_ms) {
        age_ms @ 2_000.. => format!("{} (for {})", problem.title, time(age_ms)),
        _ => problem.title.clone(),
    };
    let paragraph = |tone, text: &str| -> Vec<String> {
        wrap(text, WIDTH - INDENT.len()).iter().map(|line| style.paint(tone, line)).collect()
    };
    let mut lines = paragraph(Tone::Strong, &title);
    lines.extend(paragraph(Tone::Plain, &problem.effect));
    lines.extend(paragraph(Tone::Plain, &problem.advice));
    lines.extend(problem.command.iter().map(|it| format!("    {}", style.paint(Tone::Strong, it))));
    if !problem.docs.is_empty() {
        lines.push(style.paint(Tone::Soft, &format!("See docs/{}", problem.docs)));
    }
    let (gap, new_line) = (" ".repeat(INDENT.len() - label.len()), format!("\n{INDENT}"));
    format!("{}{gap}{}\n", style.paint(tone, label), lines.join(&new_line))
}

/// Breaks a text at spaces into lines of at most `width` characters. A longer word stays whole.
fn wrap(text: &str, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.chars().count() + 1 + word.chars().count() <= width => {
                line.push(' ');
                line.push_str(word);
            }
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}

fn totals(overview: &Overview) -> String {
    let totals = &overview.totals;
    let nodes = match (totals.nodes_up, totals.nodes) {
        (_, 1) => "1 node".to_owned(),
        (up, all) if up == all => format!("{all} nodes"),
        (up, all) => format!("{up} of {all} nodes up"),
    };
    let groups = match (overview.groups.len(), overview.regions.len()) {
        (0 | 1, 0 | 1) => String::new(),
        (groups, 0 | 1) => format!(" in {groups} groups"),
        (0 | 1, regions) => format!(" in {regions} regions"),
        (groups, regions) => format!(" in {groups} groups and {regions} regions"),
    };
    let is_estimated = totals.has_all_groups && !overview.moves.is_empty();
    let bound = |is_whole| if is_whole { "" } else { "at least " };
    format!(
        "{nodes}{groups}: {}{}, {}{} of memory and {} operations/s",
        if is_estimated { "about " } else { bound(totals.has_all_groups) },
        keys(totals.keys),
        bound(totals.has_all_nodes),
        size(totals.memory_bytes),
        grouped(totals.commands_per_second),
    )
}

fn nodes(overview: &Overview, uses_tls: bool, style: Style) -> String {
    let is_cluster = overview.nodes.iter().any(|node| node.id.is_some());
    let mut rows = Vec::new();
    for group in &overview.groups {
        rows.extend(is_cluster.then(|| group_row(group, overview.time_ms)));
        let members = overview.nodes.iter().filter(|node| node.group == group.name);
        rows.extend(members.map(|node| node_row(node, uses_tls, overview.time_ms)));
    }
    let mut text = table::draw(COLUMNS, &rows, style);
    if rows.iter().flatten().any(|cell| cell.text == UNKNOWN) {
        text += &style.paint(
            Tone::Soft,
            "? is unknown: the node does not answer, or has not reported it yet",
        );
        text.push('\n');
    }
    text
}

fn known<T>(value: Option<T>, format: impl Fn(T) -> String) -> TableCell {
    value.map_or_else(
        || TableCell::new(Tone::Soft, UNKNOWN),
        |value| TableCell::plain(format(value)),
    )
}

fn backup(last_ms: Option<UnixMs>, now_ms: UnixMs) -> TableCell {
    known(last_ms, |last_ms| match now_ms.since(last_ms) {
        _ if last_ms == UnixMs::ZERO => "none".to_owned(),
        0..2_000 => "just now".to_owned(),
        age_ms => format!("{} ago", time(age_ms)),
    })
}

fn group_row(group: &GroupOverview, now_ms: UnixMs) -> NodeTableRow {
    let mut state = match group.state {
        GroupState::Ok => TableCell::new(Tone::Good, "ok"),
        GroupState::NoSlots => TableCell::plain("no slots"),
        GroupState::SingleCopy => TableCell::new(Tone::Doubtful, "single copy"),
        GroupState::Degraded => TableCell::new(Tone::Doubtful, "degraded"),
        GroupState::DataLost => TableCell::new(Tone::Bad, "data lost"),
        GroupState::Down => TableCell::new(Tone::Bad, "down"),
        GroupState::Unknown => TableCell::plain(UNKNOWN),
    };
    match group.failovers {
        None | Some(0) => {}
        Some(1) => state.text += ", 1 failover",
        Some(count) => state.text += &format!(", {} failovers", grouped(count)),
    }
    let empty = || TableCell::plain("");
    [
        TableCell::new(Tone::Strong, format!("group {}", group.name)),
        empty(),
        empty(),
        state,
        TableCell::plain(grouped(group.slots)),
        known(group.keys, grouped),
        empty(),
        empty(),
        empty(),
        empty(),
        backup(group.last_backup_ms, now_ms),
    ]
}

fn node_row(node: &NodeOverview, uses_tls: bool, now_ms: UnixMs) -> NodeTableRow {
    let addresses = [node.address.as_deref(), node.tls_address.as_deref()];
    let address = addresses[usize::from(uses_tls)].or(addresses[usize::from(!uses_tls)]);
    let indent = if node.id.is_some() { "  " } else { "" };
    let memory = |bytes: u64| match bytes
        .saturating_mul(100)
        .checked_div(node.memory_max_bytes.unwrap_or(0))
    {
        Some(percent) => format!("{} ({percent} %)", size(bytes)),
        None => size(bytes),
    };
    let mut state = node_state(node);
    if node.is_primary {
        state.text += ", primary";
    }
    [
        TableCell::plain(format!("{indent}{}", address.unwrap_or(UNKNOWN))),
        TableCell::plain(node.id.clone().unwrap_or_default()),
        TableCell::plain(node.region.clone().unwrap_or_default()),
        state,
        TableCell::plain(""),
        known(node.keys, grouped),
        known(node.memory_bytes, memory),
        known(node.commands_per_second, grouped),
        if node.id.is_some() { known(node.lag_ms, time) } else { TableCell::plain("") },
        node.version.as_ref().map_or_else(|| TableCell::new(Tone::Soft, UNKNOWN), TableCell::plain),
        backup(node.last_backup_ms, now_ms),
    ]
}

fn node_state(node: &NodeOverview) -> TableCell {
    let (tone, name) = match node.state {
        NodeState::Up => {
            return match node.data_age_ms {
                Some(age_ms @ 1..) => {
                    TableCell::new(Tone::Doubtful, format!("up, data {} old", time(age_ms)))
                }
                _ => TableCell::new(Tone::Good, "up"),
            };
        }
        NodeState::Loading => {
            let done = node.loading_percent.map(|percent| format!(" {percent} %"));
            let left = node
                .loading_seconds_left
                .map(|s| format!(", {} left", time(s.saturating_mul(1_000))));
            let text = format!("loading{}{}", done.unwrap_or_default(), left.unwrap_or_default());
            return TableCell::new(Tone::Doubtful, text);
        }
        NodeState::Unreachable => return TableCell::new(Tone::Doubtful, "unreachable"),
        NodeState::Unknown => return TableCell::plain(UNKNOWN),
        NodeState::Silent => (Tone::Doubtful, "silent"),
        NodeState::Stopped => (Tone::Doubtful, "stopped"),
        NodeState::Down => (Tone::Bad, "down"),
    };
    match node.last_contact_ms {
        Some(silent_ms @ 2_000..) => TableCell::new(tone, format!("{name} {}", time(silent_ms))),
        _ => TableCell::new(tone, name),
    }
}

fn region_links(links: &[RegionLink], style: Style) -> String {
    let row = |link: &RegionLink| {
        [
            TableCell::plain(format!("{} -> {}", link.from, link.to)),
            known(link.round_trip_ms, time),
            known(link.lag_ms, time),
            known(link.bytes_per_second, |bytes| format!("{}/s", size(bytes))),
        ]
    };
    let columns = [
        ("REGIONS", Align::Left),
        ("ROUND TRIP", Align::Right),
        ("LAG", Align::Right),
        ("TRAFFIC", Align::Right),
    ];
    table::draw(columns, &links.iter().map(row).collect::<Vec<_>>(), style)
}

fn tunnels(tunnels: &[Tunnel], style: Style) -> String {
    let row = |tunnel: &Tunnel| {
        let ends = TableCell::new(Tone::Doubtful, format!("{} -> {}", tunnel.from, tunnel.to));
        [ends, TableCell::plain(&tunnel.relay)]
    };
    let columns = [("TUNNEL", Align::Left), ("THROUGH", Align::Left)];
    table::draw(columns, &tunnels.iter().map(row).collect::<Vec<_>>(), style)
}

fn moves(moves: &[Move], style: Style) -> String {
    let row = |it: &Move| {
        let state = match (&it.stalled_on, it.phase) {
            (Some(_), _) => TableCell::new(Tone::Doubtful, "stalled"),
            (None, MovePhase::Copying) => TableCell::plain("copying"),
            (None, MovePhase::HandingOver) => TableCell::plain("handing over"),
            (None, MovePhase::Cancelling) => TableCell::plain("cancelling"),
            (None, MovePhase::Unknown) => TableCell::plain(UNKNOWN),
        };
        let time_left = match it.seconds_left {
            _ if it.phase != MovePhase::Copying || it.stalled_on.is_some() => TableCell::plain(""),
            Some(0..2) => TableCell::plain("1 s"),
            left_s => known(left_s, |left_s| time(left_s.saturating_mul(1000))),
        };
        [
            TableCell::plain(format!("{} -> {}", it.from, it.to)),
            state,
            TableCell::plain(grouped(it.slots)),
            known(it.keys, grouped),
            known(it.percent, |percent| format!("{} {percent:2} %", bar(percent, 100))),
            time_left,
        ]
    };
    let columns = [
        ("MOVE", Align::Left),
        ("STATE", Align::Left),
        ("SLOTS", Align::Right),
        ("KEYS", Align::Right),
        ("COPIED", Align::Left),
        ("TIME LEFT", Align::Left),
    ];
    table::draw(columns, &moves.iter().map(row).collect::<Vec<_>>(), style)
}
