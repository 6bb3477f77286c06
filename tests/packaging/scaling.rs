//! Clusters that the chart installs, upgrades, and scales down and up.

use crate::helm::{Objects, chart, released_chart, render};
use crate::kubernetes::{Kubernetes, TLS_SECRET};
use crate::output_of;
use crate::support::eventually;
use headcount_needs::needs;
use headcount_resp::info_text::{field, fields, numbered};
use std::fs::{self, File};
use std::ops::Range;

const PASSWORD: &str = "-- a \"$(POD_NAME)\" $$ word";
const KEYS: Range<usize> = 0..60;

/// A release, and the flags by which redis-cli reaches its pods.
struct Release {
    kubernetes: Kubernetes,
    flags: Vec<String>,
}

impl Release {
    /// Runs commands on a pod, and returns the lines of their replies.
    fn ask(&self, pod: &str, commands: &str) -> String {
        let input = self.kubernetes.path("commands");
        fs::write(&input, commands).expect("a file");
        let mut client = self.kubernetes.client();
        client.args(["redis-cli", "-h", &format!("{pod}.hc-nodes")]).args(&self.flags);
        client.env("REDISCLI_AUTH", PASSWORD).stdin(File::open(input).expect("a file"));
        output_of(&mut client).expect("replies")
    }

    /// Runs a command on each of the keys.
    fn on_keys(&self, pod: &str, command: &str, keys: Range<usize>) -> Vec<String> {
        let commands: String = keys.map(|key| format!("{command} key:{key}\n")).collect();
        self.ask(pod, &commands).lines().map(str::to_owned).collect()
    }

    fn await_counts(&self, pods: &[&str], keys: Range<usize>, count: &str) {
        for pod in pods {
            let has_all = || self.on_keys(pod, "GET", keys.clone()) == vec![count; keys.len()];
            eventually(&format!("{pod} counts '{count}' in {keys:?}"), has_all);
        }
    }

    /// Returns each member as its pod's name and its id, sorted.
    fn members(&self) -> Vec<(String, String)> {
        let info = self.ask("hc-0", "INFO replication");
        let member = |line| {
            let part = |name| fields(line).find(|it| it.0 == name).expect(name).1;
            (part("addr").replace(".hc-nodes:7379", ""), part("node").to_owned())
        };
        let mut members: Vec<_> = numbered(&info, "peer").map(member).collect();
        members.push(("hc-0".to_owned(), field(&info, "node_id").to_owned()));
        members.sort();
        members
    }

    /// Returns each group as `name:nodes:slots`, sorted.
    fn groups(&self) -> Vec<String> {
        let info = self.ask("hc-0", "INFO replication");
        assert_eq!(field(&info, "slots_moving"), "0");
        let group = |line| fields(line).take(3).map(|it| it.1).collect::<Vec<_>>().join(":");
        let mut groups: Vec<String> = numbered(&info, "group").map(group).collect();
        groups.sort();
        groups
    }
}

fn with_password(values: &str) -> String {
    format!("password: '{PASSWORD}'\nclusterSecret: of the nodes\n{values}")
}

/// Renders the chart. Its jobs give up before the test seems to hang.
fn rendered(values: &str) -> Objects {
    render(&chart(), &with_password(values), &["--set", "scaleTimeout=120"]).expect("a chart")
}

#[needs("helm", "curl", "redis-cli", "user-namespaces")]
#[test]
fn an_installation_of_the_first_chart_keeps_its_nodes_and_then_grows() {
    let kubernetes = Kubernetes::new();
    let mut release = Release { kubernetes, flags: Vec::new() };
    let values = "replicas: 2\nstorageClassName: fast\nconfig: { maxclients: 500, io-threads: 1, \
        linearizable-prefix: 'exact:', linearizable-voters: hc-0.hc-nodes:7379 hc-1.hc-nodes:7379 }\n";
    let first = render(&released_chart(), &with_password(values), &[]).expect("a chart");
    release.kubernetes.apply(&first);
    release.on_keys("hc-1", "INCR", KEYS);
    eventually("both are members", || release.members().len() == 2);
    let members = release.members();
    eventually("the voters agree", || release.ask("hc-0", "SET exact:a 1") == "OK\n");

    release.kubernetes.apply(&rendered(values));
    assert_eq!(release.members(), members);
    release.await_counts(&["hc-0", "hc-1"], KEYS, "1");
    assert_eq!(release.ask("hc-0", "CONFIG GET maxclients"), "maxclients\n500\n");
    for pod in ["hc-0", "hc-1"] {
        eventually("clients get names that resolve in other namespaces", || {
            release.ask(pod, "CLUSTER NODES").matches(".hc-nodes.db.svc:6379@").count() == 2
        });
    }

    let smaller = rendered(&values.replace("replicas: 2", "replicas: 1"));
    release.kubernetes.run_hook(&smaller, "pre-upgrade").expect("a job that succeeds");
    let state = |release: &Release| {
        let info = release.ask("hc-1", "INFO replication linearizable");
        ["leaving", "linearizable_is_voter"].map(|name| field(&info, name).to_owned())
    };
    assert_eq!(state(&release), ["1", "no"]);
    release.kubernetes.run_hook(&rendered(values), "post-rollback").expect("a job that succeeds");
    eventually("the node stays", || state(&release) == ["0", "no"]);

    // The pods restart for TLS while the job moves slots.
    let tls = format!("tls: {{ secret: {TLS_SECRET}, clients: optional, peers: optional }}");
    release
        .kubernetes
        .apply(&rendered(&format!("{values}groups: {{ b: {{ replicas: 1 }} }}\n{tls}")));
    eventually("all are back", || release.groups() == ["b:1:8192", "main:2:8192"]);
    assert!(members.iter().all(|member| release.members().contains(member)));
    release.await_counts(&["hc-0", "hc-b-0"], KEYS, "1");
}

#[needs("helm", "curl", "redis-cli", "user-namespaces")]
#[test]
fn groups_with_tls_are_scaled_down_and_up_on_their_old_volumes() {
    let kubernetes = Kubernetes::new();
    let file = |name| kubernetes.path(TLS_SECRET).join(name).display().to_string();
    let (ca, cert, key) = (file("ca.crt"), file("tls.crt"), file("tls.key"));
    let flags = ["-p", "6390", "--tls", "--cacert", &ca, "--cert", &cert, "--key", &key];
    let mut release = Release { kubernetes, flags: flags.map(str::to_owned).into() };
    let with_groups = |groups: &str| {
        rendered(&format!(
            "replicas: 2\ngroups: {groups}\nconfig: {{ io-threads: 1 }}\ntls: {{ secret: {TLS_SECRET}, \
             clients: true, peers: true, http: true, clientCertificates: true, serverName: localhost }}"
        ))
    };
    let large = with_groups("{ b: { replicas: 2 }, c: { replicas: 2 } }");
    release.kubernetes.apply(&large);
    assert_eq!(release.groups(), ["b:2:5461", "c:2:5461", "main:2:5462"]);
    assert_eq!(release.ask("hc-c-0", "CONFIG GET tls-cluster"), "tls-cluster\nyes\n");
    for port in [6379, 6380] {
        let url = format!("http://hc-0.hc-nodes:{port}/health");
        let error = output_of(release.kubernetes.client().args(["curl", "-sS", &url]));
        assert!(error.is_err_and(|error| error.starts_with("curl: (7) ")), "{port} is open");
    }
    release.on_keys("hc-c-1", "INCR", KEYS);
    release.on_keys("hc-b-1", "ONCE token INCR", 0..1);
    release.on_keys("hc-b-1", "INCR", 1..KEYS.end);

    // An upgrade while a pod restarts removes nobody.
    let members = release.members();
    release.kubernetes.stop("hc-c-1");
    release.kubernetes.run_hook(&large, "pre-upgrade").expect("a job that succeeds");
    release.kubernetes.run_hook(&large, "post-upgrade").expect("a job that succeeds");
    assert_eq!(release.members(), members);
    release.kubernetes.reconcile();

    release.kubernetes.apply(&with_groups("{ b: { replicas: 1 } }"));
    assert_eq!(release.groups(), ["b:1:8192", "main:2:8192"]);
    release.await_counts(&["hc-0", "hc-1", "hc-b-0"], KEYS, "2");

    // The old volumes must bring back neither deleted keys nor old counts.
    let (deleted, kept) = (0..KEYS.end / 2, KEYS.end / 2..KEYS.end);
    release.on_keys("hc-0", "DEL", deleted.clone());
    release.on_keys("hc-0", "INCR", kept.clone());
    eventually("the tombstones are collected", || {
        let is_clean = |pod| release.ask(pod, "INFO replication").contains("tombstones_waiting:0");
        ["hc-0", "hc-1", "hc-b-0"].into_iter().all(is_clean)
    });
    release.kubernetes.apply(&large);
    assert_eq!(release.groups(), ["b:2:5461", "c:2:5461", "main:2:5462"]);
    assert_eq!(release.members(), members, "the nodes have found their volumes");
    let pods = ["hc-0", "hc-b-0", "hc-b-1", "hc-c-0", "hc-c-1"];
    release.await_counts(&pods, kept, "3");
    release.await_counts(&pods, deleted, "");
}
