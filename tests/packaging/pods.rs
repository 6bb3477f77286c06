//! The settings of the chart's pods: memory, announced names, placement and security.

use crate::helm::{Objects, container_of, items, name_of, selects, string};
use crate::values::{config_of, rendered, value};
use headcount_needs::needs;
use serde_json::{Value, json};

const SETTINGS: &str = include_str!("pod_settings.yaml");

fn names(list: &Value) -> Vec<&str> {
    items(list).map(|item| string(&item["name"])).collect()
}

#[needs("helm")]
#[test]
fn maxmemory_follows_from_each_spelling_of_a_groups_limit() {
    let spellings: [(&str, u64); 6] = [
        ("1.5Gi +1536Mi 1572864Ki 1610612736 '01610612736' 1610612736000m", 3 << 29),
        ("2G 2.G 2000M 2000000k .002T 0.000002P 0.000000002E 2000000000000000u", 2_000_000_000),
        ("2e9 '2e9' '2E9' '0.2e+10' '20000000000e-1' 2000000000000000000n", 2_000_000_000),
        ("1Ti 0.0009765625Pi", 1 << 40),
        ("1Ei", 1 << 60),
        ("64Mi", 64 << 20),
    ];
    let cases = spellings.iter().flat_map(|(all, bytes)| all.split(' ').map(|it| (it, *bytes)));
    let groups = cases.clone().enumerate().map(|(at, (limit, _))| {
        format!("  g{at}: {{ replicas: 1, resources: {{ limits: {{ memory: {limit} }} }} }}\n")
    });
    let objects = rendered(&format!("groups:\n{}", groups.collect::<String>())).expect("a chart");
    for (at, (limit, bytes)) in cases.enumerate() {
        let found = value(&config_of(&objects, &format!("hc-g{at}")), "maxmemory");
        let expected = (bytes - (bytes / 2).min(64 << 20)) * 7 / 10;
        // Templates calculate with doubles.
        let error = expected.abs_diff(found.parse().expect("a number"));
        assert!(error <= expected >> 50, "{limit}: {found}");
    }
    assert_eq!(value(&config_of(&objects, "hc"), "maxmemory"), "0", "a request is no limit");
}

#[needs("helm")]
#[test]
fn other_values_change_the_directives_that_the_chart_derives() {
    let host = "cluster-announce-ip";
    for (values, directive, expected) in [
        ("maxmemoryPercent: 50", "maxmemory", "503316480"),
        ("config: { MaxMemory: 0 }", "maxmemory", "0"),
        ("config: { maxmemory-samples: 7 }", "maxmemory", "704643072"),
        ("config: { cluster-announce-port: 1 }", host, "hc-0.hc-nodes.db.svc"),
        ("global: { clusterDomain: a.b }", host, "hc-0.hc-nodes.db.svc.a.b"),
        ("global: { clusterDomain: a.b }\nclusterDomain: c", host, "hc-0.hc-nodes.db.svc.c"),
        ("config: { cluster-announce-ip: a }", host, "a"),
        ("config: { cluster-announce: a:1 }", host, ""),
    ] {
        let objects = rendered(&format!("resources: {{ limits: {{ memory: 1Gi }} }}\n{values}"));
        let config = config_of(&objects.expect(values), "hc");
        assert_eq!(value(&config, directive), expected, "{values}");
    }
}

#[needs("helm")]
#[test]
fn nodes_and_jobs_share_their_placement_and_security() {
    let objects = rendered(SETTINGS).expect("a chart");
    for object in [objects.of_kind("StatefulSet"), objects.of_kind("Job")].concat() {
        let template = &object["spec"]["template"];
        let pod = &template["spec"];
        assert_eq!(object["metadata"]["annotations"]["owner"], "shop");
        assert!(selects(&json!({ "team": "shop", "tier": "data" }), template));
        assert_eq!(names(&pod["imagePullSecrets"]), ["shared", "own"]);
        let machines = match name_of(object) {
            "hc-b" => json!({ "pool": "large" }),
            _ => json!({ "disk": "ssd" }),
        };
        assert_eq!(pod["nodeSelector"], machines);
        for field in ["tolerations", "priorityClassName", "dnsConfig", "hostAliases"] {
            assert!(!pod[field].is_null(), "{field}");
        }
        assert!(pod["affinity"]["nodeAffinity"].is_object());
        let spread = &pod["topologySpreadConstraints"][0]["labelSelector"]["matchLabels"];
        assert!(selects(spread, template));
        assert!(objects.find("ServiceAccount", string(&pod["serviceAccountName"])).is_some());
        let security = json!({ "runAsNonRoot": true, "runAsUser": 1_000_680_000, "runAsGroup": 0,
            "fsGroup": 10001, "seccompProfile": { "type": "RuntimeDefault" } });
        assert_eq!(pod["securityContext"], security);
        let security = json!({ "allowPrivilegeEscalation": false, "readOnlyRootFilesystem": false,
            "capabilities": { "drop": ["ALL"] } });
        assert_eq!(container_of(object)["securityContext"], security);
    }
}

#[needs("helm")]
#[test]
fn nodes_and_jobs_get_only_their_own_additions() {
    let objects = rendered(SETTINGS).expect("a chart");
    assert_eq!(value(&config_of(&objects, "hc-b"), "backup-dir"), "/backups/hc-b-0");
    let node = &objects.find("StatefulSet", "hc-b").expect("a group")["spec"]["template"]["spec"];
    assert_eq!(names(&node["containers"]), ["headcount", "upload"]);
    assert_eq!(names(&node["initContainers"]), ["first"]);
    assert_eq!(
        names(&node["containers"][0]["volumeMounts"]),
        ["data", "headcount-secret", "backups"]
    );
    let rules = &node["affinity"]["podAntiAffinity"];
    assert_eq!(items(&rules["preferredDuringSchedulingIgnoredDuringExecution"]).count(), 2);

    let template = &objects.find("Job", "hc-prepare").expect("a job")["spec"]["template"];
    assert_eq!(template["metadata"]["annotations"], json!({ "mesh": "off" }));
    let job = &template["spec"];
    assert_eq!(names(&job["containers"]), ["prepare"]);
    assert_eq!(names(&job["volumes"]), ["scratch"]);
    assert_eq!(names(&job["containers"][0]["env"])[3..], ["TZ"]);
    assert!(job["initContainers"].is_null() && job["affinity"]["podAntiAffinity"].is_null());
}

#[needs("helm")]
#[test]
fn each_group_is_spread_over_zones_unless_it_has_constraints() {
    let spread = |objects: &Objects, kind, name| {
        let pod = &objects.find(kind, name).expect(name)["spec"]["template"]["spec"];
        pod["topologySpreadConstraints"].clone()
    };
    let rule = |group: &str, key: &str| {
        let labels = json!({ "app.kubernetes.io/instance": "hc", "headcount/group": group });
        json!([{ "maxSkew": 1, "topologyKey": key, "whenUnsatisfiable": "ScheduleAnyway",
            "labelSelector": { "matchLabels": labels } }])
    };
    let values = "groups: { b: { replicas: 2 }, c: { replicas: 2, topologySpreadConstraints: \
        [{ maxSkew: 1, topologyKey: rack, whenUnsatisfiable: ScheduleAnyway }] } }";
    let objects = rendered(values).expect("a chart");
    let zone = "topology.kubernetes.io/zone";
    assert_eq!(spread(&objects, "StatefulSet", "hc"), rule("main", zone));
    assert_eq!(spread(&objects, "StatefulSet", "hc-b"), rule("b", zone));
    assert_eq!(spread(&objects, "StatefulSet", "hc-c"), rule("c", "rack"));
    assert!(spread(&objects, "Job", "hc-prepare").is_null());
    let objects = rendered("zoneSpread: none").expect("a chart");
    assert!(spread(&objects, "StatefulSet", "hc").is_null());
}

#[needs("helm")]
#[test]
fn the_zone_is_the_label_of_the_pod_unless_it_is_configured() {
    let zone = |objects: &Objects| value(&config_of(objects, "hc"), "availability-zone");
    let mut objects = rendered("{}").expect("a chart");
    assert_eq!(zone(&objects), "", "the pod has no label");
    let label = json!({ "fieldPath": "metadata.labels['topology.kubernetes.io/zone']" });
    let path = "/spec/template/spec/containers/0/env";
    let lists = objects.0.iter_mut().filter_map(|object| object.pointer_mut(path)?.as_array_mut());
    for variable in lists.flatten().filter(|it| it["valueFrom"]["fieldRef"] == label) {
        variable["value"] = "eu-1a".into();
    }
    assert_eq!(zone(&objects), "eu-1a");
    assert_eq!(zone(&rendered("config: { availability-zone: b }").expect("a chart")), "b");
}

#[needs("helm")]
#[test]
fn partial_values_make_a_valid_container() {
    let values = "resources: { limits: { memory: 512Mi, cpu: 0.6 } }\n\
        readinessProbe: { httpGet: { path: /ready } }\n\
        livenessProbe: { tcpSocket: { port: redis } }";
    let objects = rendered(values).expect("a chart");
    let container = container_of(objects.find("StatefulSet", "hc").expect("a group"));
    assert_eq!(container["resources"]["requests"], json!({ "memory": "512Mi", "cpu": "500m" }));
    let request = json!({ "path": "/ready", "port": "http", "scheme": "HTTP" });
    assert_eq!(container["readinessProbe"]["httpGet"], request);
    let probe = json!({ "tcpSocket": { "port": "redis" }, "periodSeconds": 10 });
    assert_eq!(container["livenessProbe"], probe);
    for values in ["livenessProbe: { timeoutSecond: 5 }", "service: { name: hc-nodes }"] {
        assert!(rendered(values).is_err(), "{values}");
    }
}
