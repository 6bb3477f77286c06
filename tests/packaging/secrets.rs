//! Where the secret of a cluster comes from, and who may read it and the metrics.

use crate::helm::{Objects, chart, command_line, container_of, render};
use crate::values::{config_of, rendered, value};
use base64::prelude::{BASE64_STANDARD, Engine};
use headcount_needs::needs;
use serde_json::{Value, json};
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use tempfile::NamedTempFile;

/// Answers Helm as Kubernetes would, for a namespace whose only object may be the Secret `hc`.
fn answer(mut stream: &TcpStream, secret: Option<&Value>) {
    let lines = BufReader::new(stream).lines().map_while(Result::ok);
    let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    let path = head.first().and_then(|line| line.split([' ', '?']).nth(1)).unwrap_or_default();
    let kinds = |version: &str, kinds: &[&str]| {
        let resource = |kind: &&str| json!({ "name": kind.to_lowercase() + "s", "kind": kind, "namespaced": true });
        json!({ "groupVersion": version, "resources": kinds.iter().map(resource).collect::<Value>() })
    };
    let group = |name: &str| json!({ "name": name, "versions": [{ "groupVersion": format!("{name}/v1"), "version": "v1" }] });
    let found = match path.split('/').skip(1).collect::<Vec<_>>()[..] {
        ["version"] => Some(json!({ "major": "1", "minor": "34", "gitVersion": "v1.34.0" })),
        ["api"] => Some(json!({ "versions": ["v1"] })),
        ["apis"] => Some(json!({ "groups": [group("apps"), group("policy")] })),
        ["api", "v1"] => Some(kinds("v1", &["ConfigMap", "Secret", "Service"])),
        ["apis", "apps", "v1"] => Some(kinds("apps/v1", &["StatefulSet"])),
        ["apis", "policy", "v1"] => Some(kinds("policy/v1", &["PodDisruptionBudget"])),
        [.., "secrets", "hc"] => secret.cloned(),
        [.., "namespaces", _, _] => {
            Some(json!({ "apiVersion": "v1", "kind": "List", "items": [] }))
        }
        _ => None,
    };
    let (status, body) = found.map_or((404, String::new()), |it| (200, it.to_string()));
    let head = format!("HTTP/1.0 {status} -\r\nContent-Type: application/json");
    write!(stream, "{head}\r\n\r\n{body}").expect("Helm reads");
}

/// Renders the chart as `helm install` or `helm upgrade` does, which can look into Kubernetes.
fn with_lookup(values: &str, cluster_secret: Option<&str>) -> Objects {
    let secret = cluster_secret.map(|it| {
        let data = json!({ "password": "YQ==", "cluster-secret": BASE64_STANDARD.encode(it) });
        let release = json!({ "meta.helm.sh/release-name": "hc", "meta.helm.sh/release-namespace": "default" });
        let labels = json!({ "app.kubernetes.io/managed-by": "Helm" });
        let metadata = json!({ "name": "hc", "labels": labels, "annotations": release });
        json!({ "apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data })
    });
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
    let server = format!("http://{}", listener.local_addr().expect("an address"));
    std::thread::spawn(move || {
        listener.incoming().flatten().for_each(|stream| answer(&stream, secret.as_ref()));
    });
    let file = NamedTempFile::new().expect("a file");
    let settings = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "test",
        "clusters": [{ "name": "test", "cluster": { "server": server } }],
        "contexts": [{ "name": "test", "context": { "cluster": "test" } }],
    });
    fs::write(&file, settings.to_string()).expect("a file");
    let flags = [
        "--dry-run=server",
        "--disable-openapi-validation",
        "--kubeconfig",
        file.path().to_str().expect("text"),
    ];
    render(&chart(), values, &flags).expect("a chart")
}

fn arguments(objects: &Objects) -> String {
    let container = container_of(objects.find("StatefulSet", "hc").expect("a group"));
    command_line(container, &Default::default()).join(" ")
}

#[needs("helm")]
#[test]
fn an_installation_draws_its_secret_and_an_upgrade_keeps_it() {
    let secret = |objects: &Objects| value(&config_of(objects, "hc"), "cluster-secret");
    let [first, second] = [(); 2].map(|()| with_lookup("password: a", None));
    assert_ne!(secret(&first), secret(&second));
    assert_eq!(secret(&first).len(), 32);
    assert_eq!(with_lookup("password: a", Some(&secret(&first))), first, "no pod restarts");
}

#[needs("helm")]
#[test]
fn secrets_come_from_files_unless_that_would_change_them() {
    let plain = arguments(&with_lookup("existingSecret: hc", Some("b")));
    assert!(plain.contains("--requirepass-file") && plain.contains("--cluster-secret-file"));
    assert!(!plain.contains("$(REDISCLI_AUTH)") && !plain.contains("$(CLUSTER_SECRET)"));
    let with_line_end = arguments(&with_lookup("existingSecret: hc", Some("b\n")));
    assert!(with_line_end.contains("--cluster-secret $(CLUSTER_SECRET)"), "{with_line_end}");
}

#[needs("helm")]
#[test]
fn metrics_need_a_login() {
    let config = config_of(&rendered("prometheus: true").expect("a chart"), "hc");
    assert_eq!(value(&config, "http-metrics-without-login"), "no");
}
