# What the alerts see, and when they fire: promtool test rules alerts.test.yml
# These cases have one or two servers. tests/packaging/alerts.rs generates the cases of a cluster.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: nothing is wrong
    interval: 1m
    input_series:
      - { series: 'up{job="headcount", instance="a"}', values: "1x180" }
      - { series: 'headcount_build_info{job="headcount", instance="a"}', values: "1x180" }
      - { series: 'headcount_uptime_seconds{job="headcount", instance="a"}', values: "0+60x180" }
      - { series: 'headcount_writes_refused{job="headcount", instance="a"}', values: "0x180" }
      - { series: 'headcount_memory_max_bytes{job="headcount", instance="a"}', values: "0x180" }
      - { series: 'headcount_memory_used_bytes{job="headcount", instance="a"}', values: "1000x180" }
    promql_expr_test:
      - { expr: 'ALERTS', eval_time: 3h, exp_samples: [] }

  - name: a lone server ends, which Prometheus found by annotations
    interval: 1m
    input_series:
      - { series: 'up{job="kubernetes-pods", instance="a"}', values: "1x10 0x180" }
      - { series: 'up{job="kubernetes-pods", instance="other"}', values: "0x190" }
      - { series: 'headcount_build_info{job="kubernetes-pods", instance="a"}', values: "1x10 stale" }
    alert_rule_test:
      - alertname: HeadcountDown
        eval_time: 13m
        exp_alerts:
          - exp_labels: { job: kubernetes-pods, instance: a, severity: critical }
            exp_annotations: &down
              summary: a does not answer Prometheus
              description: "The server is down or cut off, or refuses the login of Prometheus. `up` and the page Targets of Prometheus have the error."
      - alertname: HeadcountDown
        eval_time: 3h
        exp_alerts:
          - exp_labels: { job: kubernetes-pods, instance: a, severity: critical }
            exp_annotations: *down
    promql_expr_test:
      - { expr: 'count(ALERTS)', eval_time: 17m, exp_samples: [{ labels: "{}", value: 1 }] }

  - name: a server never answered
    interval: 1m
    input_series:
      - { series: 'up{job="headcount", instance="a"}', values: "0x10" }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertname="HeadcountDown", alertstate="firing"})', eval_time: 2m, exp_samples: [{ labels: "{}", value: 1 }] }

  - name: Prometheus loses the target of one of two servers, and later of both
    interval: 1m
    input_series:
      - { series: 'up{job="headcount", instance="a"}', values: "1x200 stale" }
      - { series: 'up{job="headcount", instance="b"}', values: "1x90 stale" }
      - { series: 'headcount_build_info{job="headcount", instance="a"}', values: "1x200 stale" }
      - { series: 'headcount_build_info{job="headcount", instance="b"}', values: "1x90 stale" }
    alert_rule_test:
      - alertname: HeadcountMissing
        eval_time: 85m
      - alertname: HeadcountMissing
        eval_time: 105m
        exp_alerts:
          - exp_labels: { job: headcount, severity: warning }
            exp_annotations:
              summary: headcount has fewer servers than the 2 of an hour ago
              description: If a server was removed on purpose, this ends within the hour.
      # It was removed on purpose.
      - alertname: HeadcountMissing
        eval_time: 170m
      - alertname: HeadcountAbsent
        eval_time: 190m
      - alertname: HeadcountAbsent
        eval_time: 210m
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: Prometheus has no metrics of any Headcount server
              description: All are down, or Prometheus has lost their targets.

  - name: a server refuses writes, and restarts do not help
    interval: 1m
    input_series:
      - { series: 'up{instance="a"}', values: "1x60" }
      - { series: 'headcount_build_info{instance="a"}', values: "1x60" }
      - { series: 'headcount_writes_refused{instance="a"}', values: "0x10 1x50" }
      - { series: 'headcount_uptime_seconds{instance="a"}', values: "0+60x10 0+60x5 0+60x5 0+60x5" }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="HeadcountRefusesWrites"}', value: 1 }
          - { labels: '{alertname="HeadcountRestarts"}', value: 1 }

  - name: a peer that is away also lags
    interval: 1m
    input_series:
      - { series: 'headcount_peer_alive{job="headcount", instance="a", peer="b", address="b"}', values: "1x5 0x20" }
      - { series: 'headcount_peer_connected{job="headcount", instance="a", peer="b", address="b"}', values: "1x5 0x20" }
      - { series: 'headcount_peer_lag_seconds{job="headcount", instance="a", peer="b", address="b"}', values: "0x5 60+60x20" }
      - { series: 'headcount_peer_alive{job="headcount", instance="a", peer="c", address="c"}', values: "1x25" }
      - { series: 'headcount_peer_connected{job="headcount", instance="a", peer="c", address="c"}', values: "1x25" }
      - { series: 'headcount_peer_lag_seconds{job="headcount", instance="a", peer="c", address="c"}', values: "0x5 60+0x20" }
    promql_expr_test:
      - expr: 'count by (alertname, address) (ALERTS{alertname=~"HeadcountPeer.*", alertstate="firing"})'
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="HeadcountPeerAway", address="b"}', value: 1 }
          - { labels: '{alertname="HeadcountPeerLags", address="c"}', value: 1 }

  - name: a group is down, and the target's own label `group` hides its name
    interval: 1m
    input_series:
      - { series: 'headcount_cluster_slots_down{job="headcount", instance="a", group="canary"}', values: "5461x5" }
      - { series: 'headcount_group_slots{job="headcount", instance="a", group="canary", exported_group="b"}', values: "5461x5" }
    alert_rule_test:
      - alertname: HeadcountGroupDown
        eval_time: 3m
        exp_alerts:
          - exp_labels: { job: headcount, severity: critical }
            exp_annotations:
              summary: No node of a group in headcount can be reached
              description: Commands on its keys fail with CLUSTERDOWN. Start one of its nodes. If their data is lost, follow docs/operate/recovery.md.
