//! The chart as a dependency of an application's chart.

use crate::helm::{Objects, chart, name_of, released_chart, render, selects, string};
use crate::kubernetes::Kubernetes;
use crate::output_of;
use headcount_needs::needs;
use serde_json::json;
use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;
use tempfile::TempDir;

/// A template by which the application learns how to reach the alias `a`.
const SETTINGS: &str = r#"apiVersion: v1
kind: ConfigMap
metadata: { name: settings }
data:
  host: {{ include "headcount.clientService" .Subcharts.a }}
  secret: {{ include "headcount.passwordSecret" .Subcharts.a }}
"#;

/// Renders the chart that `helm create` writes for `name`, with Headcount under each alias.
/// The first alias has to be `a`.
fn application(name: &str, aliases: &[&str], values: &str) -> Result<Objects, String> {
    let folder = TempDir::new().expect("a folder");
    let parent = folder.path().join(name);
    output_of(Command::new("helm").arg("create").arg(&parent)).expect("a chart");
    symlink(chart(), parent.join("charts/headcount")).expect("a link");
    let dependency = |alias| json!({ "name": "headcount", "version": "*", "alias": alias });
    let all: Vec<_> = aliases.iter().map(dependency).collect();
    let head = json!({ "apiVersion": "v2", "name": name, "version": "1.0.0", "dependencies": all });
    fs::write(parent.join("Chart.yaml"), head.to_string()).expect("a file");
    fs::write(parent.join("templates/settings.yaml"), SETTINGS).expect("a file");
    // Only one alias has a Secret of its own, because its checksum is slow.
    let others: String = aliases[1..].iter().map(|it| format!(",{it}.existingSecret=s")).collect();
    render(&parent, values, &["--set", &format!("a.password=p,a.clusterSecret=s{others}")])
}

#[needs("helm")]
#[test]
fn each_alias_has_its_own_names_and_selects_only_its_own_pods() {
    let long = ["1", "2"].map(|end| "Long_".repeat(10) + end);
    for (parent, aliases) in
        [("hc", &["a", "headcount", &long[0], &long[1]][..]), ("headcount", &["a"])]
    {
        let objects = application(parent, aliases, "").expect("a chart");
        let names = objects.0.iter().map(|it| (string(&it["kind"]), name_of(it)));
        assert_eq!(names.collect::<BTreeSet<_>>().len(), objects.0.len());
        for object in &objects.0 {
            let name = name_of(object);
            assert!(name.len() <= 52 && !name.contains(['L', '_']), "{name}");
            let Some(selector) = object["spec"].get("selector") else { continue };
            let selector = selector.get("matchLabels").unwrap_or(selector);
            let selected = objects.0.iter().filter(|it| selects(selector, &it["spec"]["template"]));
            let selected: Vec<&str> = selected.map(name_of).collect();
            assert_eq!(selected, [name.trim_end_matches("-nodes")]);
        }
        let settings = &objects.find("ConfigMap", "settings").expect("the settings")["data"];
        assert_eq!(*settings, json!({ "host": "hc-a", "secret": "hc-a" }));
    }
}

#[needs("helm")]
#[test]
fn two_aliases_cannot_have_one_name() {
    let error = application("hc", &["a", "b"], "b: { nameOverride: a }").expect_err("a refusal");
    assert!(error.contains("both have the StatefulSet hc-a"), "{error}");
}

/// Argo CD renders a chart as `helm template` does, and runs the hook before each sync.
#[needs("helm", "curl", "user-namespaces")]
#[test]
fn a_sync_does_not_replace_a_cluster_that_has_the_name_of_the_release() {
    let with = |values| application("web", &["a"], values).expect("a chart");
    let (renamed, kept) = (with(""), with("a: { fullnameOverride: hc, replicas: 1 }"));
    let mut kubernetes = Kubernetes::new();
    kubernetes.run_hook(&renamed, "pre-upgrade").expect("a first installation");
    let earlier = render(&released_chart(), "{ password: p, clusterSecret: s, replicas: 1 }", &[]);
    kubernetes.apply(&earlier.expect("a chart"));
    let refusal = kubernetes.run_hook(&renamed, "pre-upgrade").expect_err("a refusal");
    assert!(refusal.contains("Set fullnameOverride: hc"), "{refusal}");
    kubernetes.apply(&kept);
}
