# Alerts for Prometheus, to be named in its rule_files.
groups:
  - name: headcount
    rules:
      # Servers that Prometheus cannot reach, that it no longer knows, and that are all gone.
      - alert: HeadcountDown
        expr: |
          up{job=~".*headcount.*"} == 0
            or up == 0 and on (job, instance) last_over_time(headcount_build_info[30d])
        for: 1m
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus"
          description: "The server is down or cut off, or refuses the login of Prometheus. `up` and the page Targets of Prometheus have the error."
      - alert: HeadcountMissing
        expr: |
          count by (job) (headcount_build_info offset 1h)
            unless count by (job) (headcount_build_info) >= count by (job) (headcount_build_info offset 1h)
        for: 10m
        annotations:
          summary: "{{ $labels.job }} has fewer servers than the {{ $value }} of an hour ago"
          description: "If a server was removed on purpose, this ends within the hour."
      - alert: HeadcountAbsent
        expr: absent(headcount_build_info)
        for: 5m
        annotations:
          summary: "Prometheus has no metrics of any Headcount server"
          description: "All are down, or Prometheus has lost their targets."
      - alert: HeadcountRestarts
        expr: resets(headcount_uptime_seconds[30m]) > 2
        annotations:
          summary: "{{ $labels.instance }} has restarted {{ $value }} times in half an hour"
      - alert: HeadcountLoads
        expr: headcount_loading == 1
        for: 15m
        annotations:
          summary: "{{ $labels.instance }} has been loading its data for 15 minutes, and serves no clients"
      - alert: HeadcountRefusesWrites
        expr: headcount_writes_refused == 1
        for: 1m
        annotations:
          summary: "{{ $labels.instance }} refuses all writes"
          description: "Its disk fails, or maxmemory is reached: /ready has the reason. Reads go on."
      - alert: HeadcountPeerAway
        expr: headcount_peer_connected == 0
        for: 1m
        annotations:
          summary: "{{ $labels.instance }} is not connected to {{ $labels.address }}"
          description: "Both sides keep counting and merge later. After node-forget-after, the node is removed from the cluster."
      - alert: HeadcountGroupDown
        expr: headcount_cluster_slots_down > 0
        for: 30s
        annotations:
          summary: "{{ $labels.instance }} reaches no node of the groups that have {{ $value }} key slots"
          description: "Commands on their keys fail with CLUSTERDOWN. /problems names the groups."
      - alert: HeadcountPeerLags
        expr: headcount_peer_lag_seconds > 10 and headcount_peer_connected == 1
        for: 1m
        annotations:
          summary: "{{ $labels.address }} lags {{ $value }} s behind {{ $labels.instance }}"
      - alert: HeadcountMembersDiffer
        expr: headcount_cluster_view_agreed == 0
        for: 15m
        annotations:
          summary: "{{ $labels.instance }} and its peers do not agree on who is a member"
      - alert: HeadcountClocksDiffer
        expr: headcount_cluster_clocks_off > 0 or increase(headcount_cluster_refused_stamps_total[5m]) > 0
        for: 5m
        annotations:
          summary: "Clocks of nodes differ, says {{ $labels.instance }}. Is NTP running?"
      - alert: HeadcountDiskFails
        expr: headcount_log_last_write_success == 0 or headcount_snapshot_last_success == 0
        annotations:
          summary: "{{ $labels.instance }} cannot write to its disk"
      - alert: HeadcountNoBackup
        expr: headcount_backup_last_success == 0
        for: 15m
        annotations:
          summary: "{{ $labels.instance }} cannot write its backups"
      - alert: HeadcountMemoryNearlyFull
        expr: headcount_memory_max_bytes > 0 and headcount_memory_used_bytes / headcount_memory_max_bytes > 0.9
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} has used 90 % of maxmemory"
      - alert: HeadcountMachineNearlyFull
        expr: headcount_memory_resident_bytes / headcount_memory_system_bytes > 0.9
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} takes 90 % of its machine's memory"
          description: "Beyond it, the system ends the process. A lower maxmemory refuses writes or evicts keys instead."
      - alert: HeadcountClientsNearlyFull
        expr: headcount_clients_connected / headcount_clients_max > 0.9
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} has 90 % of maxclients"
      - alert: HeadcountConnectionsRefused
        expr: increase(headcount_connections_rejected_total[5m]) > 0
        annotations:
          summary: "{{ $labels.instance }} refuses clients: maxclients is reached"
      - alert: HeadcountCertificateExpires
        expr: headcount_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        annotations:
          summary: "The TLS certificate of {{ $labels.instance }} expires soon"
      - alert: HeadcountNoQuorum
        expr: increase(headcount_linearizable_no_quorum_total[5m]) > 0
        annotations:
          summary: "Linearizable keys are unavailable on {{ $labels.instance }}: too few voters answer"
      - alert: HeadcountVoterFails
        expr: headcount_linearizable_log_failed == 1
        annotations:
          summary: "{{ $labels.instance }} cannot write the log of linearizable keys, and no longer votes"
