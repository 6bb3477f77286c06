//! Sessions with several nodes, which are started as in the shell commands of the document.

use std::collections::BTreeMap;
use std::thread;
use std::time::Instant;

use headcount_client::Client;

use crate::manual::readme::session::{self, PORT, Session};
use crate::manual::readme::{pages_with_sessions, read};
use crate::support::{Server, free_port, patience, print, words};

/// Starts the nodes and returns them by the ports that the document names. They really listen on
/// free ports.
fn start(nodes: &[Vec<String>]) -> BTreeMap<u16, Server> {
    let mut ports: BTreeMap<String, String> = BTreeMap::new();
    let mut servers = BTreeMap::new();
    for flags in nodes {
        let value = |name| {
            let at = flags.iter().position(|flag| flag == name).expect("a node has both ports");
            flags[at + 1].clone()
        };
        let shown = value("--port").parse().expect("a port");
        ports.insert(value("--cluster-port"), free_port().to_string());
        let mut flags = flags.join(" ");
        for (shown, port) in &ports {
            flags = flags.replace(shown, port);
        }
        let mut flags: Vec<&str> = flags.split(' ').collect();
        flags.extend(["--appendonly", "yes"]);
        servers.insert(shown, Server::headcount_from(&crate::support::program(), &flags));
    }
    servers
}

#[test]
fn sessions_of_several_nodes_run_as_printed() {
    let mut pages = pages_with_sessions();
    pages.retain(|page| !session::nodes(&read(page)).is_empty());
    pages.push("docs/operate/cluster.md".to_owned());
    for page in pages {
        type_page(&page);
    }
}

fn type_page(page: &str) {
    let text = read(page);
    let mut sessions = session::sessions(&text);
    sessions.retain(|session| session.steps.iter().any(|step| step.port != PORT));
    assert!(!sessions.is_empty());
    let nodes = session::nodes(&text);
    let servers = start(&nodes);
    let mut clients: BTreeMap<u16, Client> =
        servers.iter().map(|(port, server)| (*port, server.connect())).collect();
    for Session { line, continues_after, steps } in sessions {
        thread::sleep(continues_after.unwrap_or_default());
        for step in steps {
            let client = clients.get_mut(&step.port).expect("a node at this port");
            let printed = ask(client, &step.command, &step.expected);
            assert_eq!(printed, step.expected, "{page}, line {line}: {}", step.command);
        }
    }
}

/// Returns what redis-cli would print. Reads are repeated for a while until they return the
/// expected value.
fn ask(client: &mut Client, command: &str, expected: &str) -> String {
    let begun = Instant::now();
    loop {
        let printed = print::redis_cli(&client.call(&words::split(command)).expect("a reply"));
        let is_read = ["GET ", "SMEMBERS "].iter().any(|read| command.starts_with(read));
        if printed == expected || !is_read || begun.elapsed() > patience() {
            return printed;
        }
        thread::sleep(std::time::Duration::from_millis(20));
    }
}
