//! What the chart makes of its values: the objects, and the configuration that the server reads.

use crate::helm::{Objects, chart, command_line, container_of, items, name_of, string};
use crate::helm::{released_chart, render, selects};
use crate::kubernetes::IMMUTABLE_FIELDS;
use crate::output_of;
use headcount_base::glob;
use headcount_config::{Config, table};
use headcount_needs::needs;
use headcount_tools::cli::{self, Invocation};
use serde_json::json;
use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;
use tempfile::TempDir;

const GROUPS: &str =
    "groups: { b: { replicas: 2, storage: 1Gi, resources: { limits: { cpu: 2 } } } }";

/// Renders the chart with a Secret that exists, which spares the slow checksum of its own.
pub fn rendered(values: &str) -> Result<Objects, String> {
    let mut objects = render(&chart(), values, &["--set", "existingSecret=mine"])?;
    let data = json!({ "password": "p", "cluster-secret": "s" });
    objects.0.push(json!({ "kind": "Secret", "metadata": { "name": "mine" }, "stringData": data }));
    Ok(objects)
}

/// Returns the configuration that the server reads in the first pod of a StatefulSet.
pub fn config_of(objects: &Objects, set: &str) -> Config {
    let object = objects.find("StatefulSet", set).expect(set);
    let container = container_of(object);
    let mut words = command_line(container, &objects.environment(container, &format!("{set}-0")));
    // The entry point writes to its directory.
    let volume = TempDir::new().expect("a folder");
    let dir = std::mem::replace(&mut words[2], volume.path().display().to_string()).into();
    let mut volumes = items(&object["spec"]["template"]["spec"]["volumes"]);
    if let Some(secret) = volumes.find(|it| it["name"] == "headcount-secret") {
        objects.write_secret(string(&secret["secret"]["secretName"]), volume.path());
        let folder = volume.path().to_string_lossy();
        words.iter_mut().for_each(|word| *word = word.replace("/headcount-secret", &folder));
    }
    let parsed = cli::parse(words[1..].iter().map(Into::into), std::io::empty());
    let Ok(Invocation::Container(options)) = parsed else { panic!("{words:?}: {parsed:?}") };
    match headcount_tools::container::enter(&options) {
        Ok(Invocation::Serve(config, None)) => Config { dir, ..*config },
        other => panic!("{words:?}: {other:?}"),
    }
}

pub fn value(config: &Config, name: &str) -> String {
    let found = config.get(&[name.as_bytes()], |pattern, name| glob::matches(pattern, name, true));
    String::from_utf8_lossy(&found.first().expect(name).1).into_owned()
}

#[needs("helm")]
#[test]
fn directives_reach_the_server_as_they_are_written() {
    let cases = [
        ("appendonly", "yes", "yes"),
        ("protected-mode", "off", "no"),
        ("appendfsync", "no", "no"),
        ("activedefrag", "on", "yes"),
        ("maxmemory", "2000000000", "2000000000"),
        ("maxclients", "1e3", "1000"),
        ("Timeout", "0", "0"),
        ("slowlog-log-slower-than", "-1", "-1"),
        ("latency-tracking-info-percentiles", "99.9", "99.9"),
        ("unixsocketperm", "'0700'", "700"),
        ("save", "[3600 1, 60 10000]", "3600 1 60 10000"),
        ("notify-keyspace-events", "''", ""),
        ("pidfile", r#"' a "b" \ ''c'' #d: '"#, r#" a "b" \ 'c' #d: "#),
        ("logfile", "$(POD_NAME) $$(POD_NAME) $(date) $", "hc-0 $(POD_NAME) $(date) $"),
        ("backup-dir", r#""a\n<no value>ä""#, "a\n<no value>ä"),
        ("syslog-ident", "--port", "--port"),
        ("watchdog-period", "'-'", "-"),
    ];
    let lines: String = cases.iter().map(|(name, yaml, _)| format!("  {name}: {yaml}\n")).collect();
    let users = r#"  user: ['ann on ">a b" ~* +get', bob off]"#;
    let config = config_of(&rendered(&format!("config:\n{lines}{users}")).expect("a chart"), "hc");
    for (name, _, expected) in cases {
        assert_eq!(value(&config, name), expected, "{name}");
    }
    let users = table::find(b"user").expect("a directive").lines(&config);
    assert!(users.len() == 2 && users[0].ends_with("~* +get"), "{users:?}");
}

#[needs("helm")]
#[test]
fn passwords_reach_the_server_as_they_are_written() {
    for (values, flags, expected) in [
        ("password: '0123'\nclusterSecret: '0123'", &[][..], "0123"),
        ("password: &it \"a\\n\"\nclusterSecret: *it", &[], "a\n"),
        ("", &["--set", "password=12345678,clusterSecret=12345678"], "12345678"),
        ("password: &it ' \"$(a)\\ <no value>'\nclusterSecret: *it", &[], " \"$(a)\\ <no value>"),
    ] {
        let config = config_of(&render(&chart(), values, flags).expect(values), "hc");
        assert_eq!(value(&config, "requirepass"), expected);
        assert_eq!(value(&config, "cluster-secret"), expected);
    }
}

#[needs("helm")]
#[test]
fn values_that_worked_with_the_first_chart_give_the_same_configuration_and_volumes() {
    let directives = r#"password: 123456
clusterSecret: b
config:
  unixsocketperm: 770
  cluster-announce-ip: $(POD_NAME).example.org
  backup-dir: /data/$$x
  linearizable-prefix: 7
  save: 3600 1 60 10000
  appendonly: "yes"
  rename-command KEYS: ""
  user ann on >$(REDISCLI_AUTH) ~*: +get
"#;
    for values in [
        directives,
        "{ password: a, clusterSecret: b, replicas: '2', prometheus: 'true', storage: 1000000000, config: null }",
        "{ password: a, clusterSecret: 7, existingSecret: null, resources: null, prometheus: null }",
    ] {
        let [old, new] =
            [released_chart(), chart()].map(|it| render(&it, values, &[]).expect(values));
        let mut expected = config_of(&old, "hc");
        expected.cluster_announce.host.get_or_insert_with(|| "hc-0.hc-nodes.db.svc".to_owned());
        expected.apply("http-metrics-without-login", &["no"]).expect("a directive");
        let mut found = config_of(&new, "hc");
        for name in ["requirepass-file", "cluster-secret-file"] {
            found.apply(name, &[""]).expect("the secret stays");
        }
        assert_eq!(expected, found, "{values}");
        let [old, new] = [&old, &new].map(|it| &it.find("StatefulSet", "hc").expect("hc")["spec"]);
        for field in IMMUTABLE_FIELDS.into_iter().chain(["replicas"]) {
            assert_eq!(old[field], new[field], "{values}");
        }
    }
}

#[needs("helm")]
#[test]
fn what_may_be_misread_or_would_not_be_used_is_refused_by_name() {
    for (values, named) in [
        ("password: 12345678", "password is not a string"),
        ("password: 1.10", "password"),
        ("password: yes", "password"),
        ("password: null", "password or existingSecret is required"),
        ("password: a", "clusterSecret or existingSecret is required"),
        ("{ password: a, clusterSecret: 1e6 }", "clusterSecret is not a string"),
    ] {
        let error = render(&chart(), values, &[]).expect_err(values);
        assert!(error.contains(named), "{values}: {error}");
    }
    for (values, named) in [
        ("config: { unixsocketperm: 0770 }", "config.unixsocketperm is not a string"),
        ("config: { linearizable-prefix: 1.10 }", "config.linearizable-prefix is not a string"),
        ("config: { maxmemory: 9007199254740993 }", "config.maxmemory is not a string"),
        ("config: { save: off }", "config.save is not a string"),
        ("config: { save: [3600, 1] }", "save"),
        ("config: { save: [] }", "config.save is an empty list"),
        ("config: { save: null }", "save"),
        ("config: { bind: [a, b] }", "config.bind cannot be repeated"),
        ("config: { user: \"ann on\\nport 1\" }", "config.user needs one line"),
        ("config: { maxmemroy: 1gb }", "config.maxmemroy: there is no such directive"),
        ("replica: 3", "replica"),
        ("replicas: many", "replicas"),
        ("prometheus: 'no'", "prometheus"),
        ("storage: 10 GB", "storage"),
        ("resources: { request: { cpu: 1 } }", "request"),
        ("groups: { b: { replicas: 1, size: 1 } }", "size"),
        ("resources: { limits: { memory: 512m } }", "512m is less than a megabyte"),
        ("podLabels: { app.kubernetes.io/instance: a }", "podLabels"),
        ("podAnnotations: { a: true }", "podAnnotations"),
        ("jobs: { toleration: [] }", "toleration"),
        ("groups: { b: {} }", "replicas"),
        ("groups: { B_: { replicas: 1 } }", "B_"),
        ("groups: { main: { replicas: 1 } }", "groups.main"),
        ("{ replicas: 0, groups: { b: { replicas: 1 } } }", "`main` cannot be drained"),
        ("{ config: { requirepass: a }, groups: { b: { replicas: 1 } } }", "requirepass"),
        ("tls: { clients: true }", "tls.secret is missing"),
        ("tls: { secret: a }", "tls.secret would not be used"),
        ("tls: { secret: a, peers: true, httpSecret: b }", "tls.httpSecret would not be used"),
        ("tls: { secret: a, client: true }", "client"),
    ] {
        let error = rendered(values).expect_err(values);
        assert!(error.contains(named), "{values}: {error}");
    }
}

#[needs("helm")]
#[test]
fn each_group_has_its_pods_its_budget_and_its_anti_affinity() {
    let objects = rendered(&format!("{GROUPS}\nantiAffinity: required")).expect("a chart");
    let (sets, jobs) = (objects.of_kind("StatefulSet"), objects.of_kind("Job"));
    let selected = |selector| -> Vec<&str> {
        let all = sets.iter().chain(&jobs).filter(|it| selects(selector, &it["spec"]["template"]));
        all.map(|object| name_of(object)).collect()
    };
    for (set, group) in [("hc", "main"), ("hc-b", "b")] {
        assert_eq!(value(&config_of(&objects, set), "cluster-group"), group);
        let budget = &objects.find("PodDisruptionBudget", set).expect("a budget")["spec"];
        assert_eq!(selected(&budget["selector"]["matchLabels"]), [set]);
        assert_eq!(budget["maxUnavailable"], 1);
        let pod = &objects.find("StatefulSet", set).expect(set)["spec"]["template"]["spec"];
        let rules = &pod["affinity"]["podAntiAffinity"];
        let rule = &rules["requiredDuringSchedulingIgnoredDuringExecution"][0];
        assert_eq!(selected(&rule["labelSelector"]["matchLabels"]), [set]);
    }
    for service in objects.of_kind("Service") {
        assert_eq!(selected(&service["spec"]["selector"]), ["hc", "hc-b"]);
    }
    assert_eq!(container_of(sets[1])["resources"], json!({ "limits": { "cpu": 2 } }));
    let claim = &sets[1]["spec"]["volumeClaimTemplates"][0]["spec"];
    assert_eq!(claim["resources"]["requests"]["storage"], "1Gi");
}

#[needs("helm")]
#[test]
fn a_group_without_replicas_goes_and_a_cluster_without_any_only_stops() {
    let objects =
        rendered("{ replicas: 1, groups: { b: { replicas: 0 }, c: null } }").expect("a chart");
    let job = container_of(objects.find("Job", "hc-prepare").expect("a job"));
    assert_eq!(objects.environment(job, "job")["NODES"], "main=hc-0.hc-nodes:7379");
    let stopped = rendered("{ replicas: 0, groups: { b: { replicas: 0 } } }").expect("a chart");
    assert!(stopped.of_kind("Job").is_empty());
    assert_eq!(stopped.of_kind("StatefulSet").len(), 2);
}

#[needs("helm")]
#[test]
fn there_are_no_jobs_that_the_directives_would_lock_out() {
    for (config, jobs) in [
        ("{ user: [ann on, default off] }", 0),
        ("{ rename-command CLUSTER: '' }", 0),
        ("{ Cluster-Announce: a:1 }", 0),
        ("{ user: default-reader on, rename-command: KEYS K, cluster-announce-ip: a }", 2),
    ] {
        let objects = rendered(&format!("config: {config}")).expect(config);
        assert_eq!(objects.of_kind("Job").len(), jobs, "{config}");
    }
}

#[needs("helm")]
#[test]
fn https_may_have_a_secret_of_its_own() {
    let objects = rendered("tls: { httpSecret: web, http: optional }").expect("a chart");
    let config = config_of(&objects, "hc");
    assert_eq!(value(&config, "http-tls-key-file"), "/https/tls.key");
    let ports = items(&objects.find("Service", "hc").expect("a Service")["spec"]["ports"]);
    let ports: Vec<String> = ports.map(|port| port["port"].to_string()).collect();
    assert_eq!(ports, ["http-port", "http-tls-port", "port"].map(|name| value(&config, name)));
}

/// `helm upgrade --reuse-values` renders the new templates with the defaults of the old chart.
#[needs("helm")]
#[test]
fn the_defaults_of_the_first_chart_are_enough() {
    let folder = TempDir::new().expect("a folder");
    for entry in fs::read_dir(chart()).expect("a folder") {
        let name = entry.expect("an entry").file_name();
        let from = if name == "values.yaml" { released_chart() } else { chart() };
        symlink(from.join(&name), folder.path().join(name)).expect("a link");
    }
    // The old defaults name the old image, which cannot read secrets from files.
    let given = "password: a\nclusterSecret: b";
    let old = format!("{given}\nimage: headcount:0.1.0\nsecretFiles: false");
    let expected = render(&chart(), &old, &[]).expect("a chart");
    assert_eq!(render(folder.path(), given, &[]), Ok(expected));
}

#[test]
fn an_image_without_the_subcommand_serves_for_one_group() {
    let folder = TempDir::new().expect("a folder");
    symlink("/bin/false", folder.path().join("headcount")).expect("a link");
    let run = |before: &str, nodes: &str| {
        let mut command = Command::new("sh");
        command.arg(chart().join("scale.sh")).arg("prepare");
        command.env("PATH", format!("{}:/usr/bin:/bin", folder.path().display()));
        output_of(command.env("NODES_BEFORE", before).env("NODES", nodes))
    };
    assert!(run("main=a:1,main=b:1", "main=a:1").is_ok_and(|it| it.contains("CLUSTER FORGET")));
    for (before, nodes) in [("main=a:1,b=c:1", "main=a:1"), ("main=a:1", "main=a:1,b=c:1")] {
        assert!(run(before, nodes).is_err_and(|error| error.contains("which groups need")));
    }
}
