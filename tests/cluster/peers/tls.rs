//! Peers that connect by TLS, and a cluster that changes to it node by node.

use crate::support::certificates::Authority;
use crate::support::{Server, eventually, free_port, print, show};
use headcount_client::Client;
use rustix::process::Signal;

/// Starts a node that knows the first, with its log in the file `log`.
fn node(ports: &[u16], at: usize, flags: &[String]) -> Server {
    let (own, first) = (ports[at].to_string(), format!("127.0.0.1:{}", ports[0]));
    let mut all = vec!["--cluster-port", &own, "--cluster-peer", &first, "--logfile", "log"];
    all.extend(flags.iter().map(String::as_str));
    Server::headcount(&all)
}

fn call(server: &Server, words: &[&str]) -> String {
    show(&server.connect().call(words))
}

fn wait_for_peers(servers: &[&Server], count: usize) {
    for server in servers {
        let peers = || {
            let info = call(server, &["INFO", "replication"]);
            info.matches(",link=up,").count()
        };
        eventually("the peers are there", || peers() == count);
    }
}

fn flags(authority: &Authority, mode: &str) -> Vec<String> {
    [authority.flags(), vec!["--tls-cluster".to_owned(), mode.to_owned()]].concat()
}

#[test]
fn commands_are_forwarded_over_tls() {
    let (authority, ports) = (Authority::new(), [free_port(), free_port()]);
    let [near, far] = [(0, "main"), (1, "b")].map(|(at, group)| {
        let group = vec!["--cluster-group".to_owned(), group.to_owned()];
        node(&ports, at, &[flags(&authority, "yes"), group].concat())
    });
    wait_for_peers(&[&near, &far], 1);
    let take_all = ["CLUSTER", "MIGRATION", "IMPORT", "0", "16383"];
    eventually("the slots can be moved", || !call(&far, &take_all).starts_with("(error)"));
    eventually("the slots have moved", || {
        near.info("slots").as_deref() == Some("0")
            && near.info("slots_moving").as_deref() == Some("0")
    });
    let large = "x".repeat(1 << 20);
    assert_eq!(call(&near, &["SET", "large", &large]), "OK");
    assert!(call(&near, &["GET", "large"]) == format!("\"{large}\""));
    assert_eq!([&near, &far].map(|it| it.info("db0").is_some()), [false, true]);
}

#[test]
fn peers_need_a_certificate_of_the_authority() {
    let (authority, other) = (Authority::new(), Authority::new());
    let ports = [free_port(), free_port(), free_port(), free_port()];
    let nodes = [0, 1].map(|at| node(&ports, at, &flags(&authority, "yes")));
    wait_for_peers(&nodes.each_ref(), 1);
    let plain = node(&ports, 2, &[]);
    let foreign = node(&ports, 3, &flags(&other, "yes"));
    for server in &nodes {
        call(server, &["INCR", "views"]);
    }
    for server in &nodes {
        eventually("both counts are there", || call(server, &["GET", "views"]) == "\"2\"");
    }
    let log = |server: &Server| std::fs::read_to_string(server.path("log")).expect("a log");
    eventually("the log says why", || {
        let log = log(&nodes[0]);
        log.contains("it does not use TLS") && log.contains("the TLS handshake failed")
    });
    eventually("the outsider knows", || log(&foreign).contains("invalid peer certificate"));
    for outsider in [&plain, &foreign] {
        assert_eq!(outsider.info("db0"), None);
    }
    assert_eq!(nodes[0].info("peers").as_deref(), Some("1"));
}

/// Node by node from `no` to `optional`, then to `yes`. The nodes count together all the time.
#[test]
fn a_cluster_changes_to_tls_without_an_interruption() {
    let authority = Authority::new();
    let ports = [free_port(), free_port(), free_port()];
    let mut nodes = vec![node(&ports, 0, &[]), node(&ports, 1, &[]), node(&ports, 2, &[])];
    wait_for_peers(&nodes.iter().collect::<Vec<_>>(), 2);
    let mut count = 0;
    for mode in ["optional", "yes"] {
        for at in 0..nodes.len() {
            // These nodes keep nothing on disk, and get the data back from their peers.
            assert!(nodes.remove(at).signal(Signal::TERM).success());
            nodes.insert(at, node(&ports, at, &flags(&authority, mode)));
            wait_for_peers(&nodes.iter().collect::<Vec<_>>(), 2);
            count += 1;
            call(&nodes[at], &["INCR", "views"]);
            for server in &nodes {
                let expected = format!("\"{count}\"");
                eventually("the count is there", || call(server, &["GET", "views"]) == expected);
            }
        }
    }
}

/// Without `port`, as docs/operate/production.md recommends, all clients use TLS.
#[test]
fn cluster_clients_get_the_ports_by_which_they_connect() {
    let authority = Authority::new();
    let (ports, tls_ports) = ([free_port(), free_port()], [free_port(), free_port()]);
    let nodes = [0, 1].map(|at| {
        let tls_port = ["--tls-port".to_owned(), tls_ports[at].to_string()];
        node(&ports, at, &[flags(&authority, "yes"), tls_port.to_vec()].concat())
    });
    wait_for_peers(&nodes.each_ref(), 1);
    let by_tls = tls_ports.map(|port| {
        let client = Client::connect(("127.0.0.1", port)).expect("a server");
        let tls = authority.client(Some("server")).config().expect("certificates");
        client.start_tls("localhost", tls).expect("a handshake")
    });
    // The only range: its first and last slot, then each node with its address, port and id.
    let slots = |client: &mut Client| show(&client.call(&["CLUSTER", "SLOTS"]));
    let primary = |client: &mut Client| {
        let nodes = print::text(&client.call(&["CLUSTER", "NODES"]).expect("a reply"));
        let primaries = nodes.lines().filter(|line| line.contains("master"));
        let place = |line: &str| line.split([' ', '@']).nth(1).map(str::to_owned);
        primaries.filter_map(place).collect::<Vec<_>>()
    };
    let shows = |text: &str, ports: &[u16]| {
        let shown = |port: &u16| text.contains(&format!("(integer) {port}\n"));
        ports.iter().filter(|port| shown(port)).count()
    };
    for server in &nodes {
        let mut client = server.connect();
        let plain = nodes.each_ref().map(|server| server.port);
        eventually("both nodes are shown", || shows(&slots(&mut client), &plain) == 2);
        assert_eq!(shows(&slots(&mut client), &tls_ports), 0);
    }
    let mut by_tls = by_tls;
    for is_only in [false, true] {
        let mut shown = Vec::new();
        for client in &mut by_tls {
            if is_only {
                assert_eq!(show(&client.call(&["CONFIG", "SET", "port", "0"])), "OK");
            }
            eventually("both nodes are shown", || shows(&slots(client), &tls_ports) == 2);
            let shards = show(&client.call(&["CLUSTER", "SHARDS"]));
            assert_eq!(shards.matches("\"tls-port\"").count(), 2, "{shards}");
            shown.push(primary(client));
        }
        assert_eq!(shown[0].len(), 1, "{shown:?}");
        assert_eq!(shown[0], shown[1], "all nodes name one primary");
        assert!(tls_ports.iter().any(|port| shown[0][0] == format!("127.0.0.1:{port}")));
    }
}

#[test]
fn the_primary_serves_and_hands_over_by_tls() {
    let (authority, ports) = (Authority::new(), [free_port(), free_port(), free_port()]);
    let more = "--primary-prefix * --single-server-view yes --cluster-node-timeout 60000";
    let flags = [flags(&authority, "yes"), more.split(' ').map(str::to_owned).collect()].concat();
    let mut nodes = Vec::from([0, 1, 2].map(|at| node(&ports, at, &flags)));
    wait_for_peers(&nodes.iter().collect::<Vec<_>>(), 2);
    let mut ids = 1..;
    while !nodes.is_empty() {
        for (server, id) in nodes.iter().cycle().take(6).zip(&mut ids) {
            assert_eq!(call(server, &["INCR", "id"]), format!("(integer) {id}"));
        }
        assert!(nodes.remove(0).signal(Signal::TERM).success());
    }
}
