//! What the demo prints: messages and, on a terminal, a table below them that is kept up to date.

use super::input::is_foreground;
use super::node::DemoNode;
use super::plan::NodePlan;
use super::traffic::{self, ONLINE, Traffic, VIEWS};
use crate::remote::grouped;
use std::io::{self, Write};
use std::path::Path;

const KEYS: &str = "  1 2 3  stop or start a node          p  pause or resume the traffic
  a b c  cut off or reconnect a node   q  quit and remove all (or Ctrl-C)";

pub(super) struct Screen {
    can_move_cursor: bool,
    /// The lines above the cursor that the table takes.
    table_lines: usize,
}

impl Screen {
    pub(super) fn of_stdout() -> Screen {
        let is_dumb = std::env::var_os("TERM").is_some_and(|name| name == "dumb");
        Screen { can_move_cursor: !is_dumb, table_lines: 0 }
    }

    pub(super) fn introduce(
        &mut self,
        nodes: &[DemoNode<'_>],
        directory: &Path,
        has_traffic: bool,
    ) -> io::Result<()> {
        let mut text = format!("Data and logs are in {}\n\n", directory.display());
        for NodePlan { number, port, http_port, .. } in nodes.iter().map(|node| &node.plan) {
            text += &format!("node {number}  redis-cli -p {port}  http://127.0.0.1:{http_port}/\n");
        }
        let key = if has_traffic { format!("#{ONLINE}") } else { String::new() };
        let dashboard = format!("http://127.0.0.1:{}/{key}", nodes[0].plan.http_port);
        self.say(&format!("{text}\n{KEYS}\n\nReady. The dashboard is at {dashboard}"))
    }

    pub(super) fn say(&mut self, message: &str) -> io::Result<()> {
        self.replace_table(&format!("{message}\n"))
    }

    pub(super) fn show_counts(
        &mut self,
        nodes: &mut [DemoNode<'_>],
        traffic: &Traffic,
    ) -> io::Result<()> {
        if !self.can_move_cursor || !is_foreground(io::stdout()) || !traffic.has_begun() {
            self.table_lines = 0;
            return Ok(());
        }
        let mut table = format!("\n{}", row(["", "", VIEWS, ONLINE]));
        table.extend(nodes.iter_mut().map(node_row));
        table += &row(["sent", "", &grouped(traffic.views), ""]);
        // Wrapping is off meanwhile, so that each row takes one line of a narrow terminal, too.
        self.replace_table(&format!("\x1b[?7l{table}\x1b[?7h"))?;
        self.table_lines = table.lines().count();
        Ok(())
    }

    fn replace_table(&mut self, text: &str) -> io::Result<()> {
        let erase = match std::mem::take(&mut self.table_lines) {
            0 => String::new(),
            lines => format!("\r\x1b[{lines}A\x1b[J"),
        };
        let mut stdout = io::stdout();
        stdout.write_all((erase + text).as_bytes())?;
        stdout.flush()
    }
}

fn node_row(node: &mut DemoNode<'_>) -> String {
    let counts = traffic::counts(node);
    let state = match &counts {
        _ if !node.is_running() => "stopped",
        _ if node.is_cut_off => "cut off",
        None => "not ready",
        Some(_) => "up",
    };
    let [views, online] = counts.map(|it| [it.views, it.online].map(grouped)).unwrap_or_default();
    row([&format!("node {}", node.plan.number), state, &views, &online])
}

fn row([name, state, views, online]: [&str; 4]) -> String {
    format!("{name:8}{state:9}{views:>12}{online:>13}\n")
}
