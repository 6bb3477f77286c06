//! Starts the nodes of a page's `headcount --…` commands, or one node if it has no such command.

use crate::support::{Server, eventually, free_port, print};
use headcount_client::Client;
use std::collections::BTreeMap;

const DEFAULT_PORT: &str = "6379";

pub struct Nodes {
    /// The nodes by the client ports that the page shows.
    running: BTreeMap<u16, (Client, Server)>,
    /// The free port that stands in for each cluster port of the page.
    cluster_ports: BTreeMap<String, String>,
}

impl Nodes {
    /// Returns once the nodes are connected, and each knows that the others serve clients.
    pub fn start(page: &str) -> Nodes {
        let page = page.replace("\\\n", "");
        let mut commands: Vec<&str> =
            page.lines().filter(|it| it.starts_with("headcount --")).collect();
        if commands.is_empty() {
            commands.push("headcount");
        }
        let shown = commands.iter().filter_map(|command| value_of(command, "--cluster-port"));
        let cluster_ports = shown.map(|port| (port.to_owned(), free_port().to_string())).collect();
        let mut nodes = Nodes { running: BTreeMap::new(), cluster_ports };
        for command in commands {
            nodes.add(command);
        }
        let count = nodes.running.len();
        for (client, server) in nodes.running.values_mut().filter(|_| count > 1) {
            for peer in 0..count - 1 {
                eventually("the nodes are connected", || {
                    server.info(&format!("peer{peer}")).is_some_and(|it| it.contains("link=up"))
                });
            }
            eventually("all nodes serve clients", || {
                print::show(&client.call(&["CLUSTER", "SHARDS"])).matches("online").count() == count
            });
        }
        nodes
    }

    fn add(&mut self, command: &str) {
        let command = self.with_real_addresses(command.trim_end_matches('&'));
        let words = command.split_whitespace().skip(1);
        let flags = words.map(|word| self.cluster_ports.get(word).map_or(word, String::as_str));
        // The launcher overrides `--port`, and would turn the default log off.
        let server = Server::headcount(&flags.chain(["--appendonly", "yes"]).collect::<Vec<_>>());
        let shown = value_of(&command, "--port").unwrap_or(DEFAULT_PORT);
        self.running.insert(shown.parse().expect("a port"), (server.connect(), server));
    }

    pub fn client(&mut self, shown_port: u16) -> &mut Client {
        &mut self.running.get_mut(&shown_port).expect("the page starts a node at this port").0
    }

    pub fn with_real_addresses(&self, text: &str) -> String {
        self.cluster_ports.iter().fold(text.to_owned(), |text, (shown, real)| {
            text.replace(&format!("127.0.0.1:{shown}"), &format!("127.0.0.1:{real}"))
        })
    }
}

fn value_of<'c>(command: &'c str, flag: &str) -> Option<&'c str> {
    command.split_whitespace().skip_while(|word| *word != flag).nth(1)
}
