# Alerts for Prometheus, to be named in its rule_files. docs/reference/problems.md lists them.
#
# A node or a group that is away fires one alert. So the reports of all nodes are combined first, and an alert leaves out
# what a graver one explains. The labels job, namespace and app_kubernetes_io_instance tell clusters apart; only the first
# has to exist.
groups:
  - name: headcount
    rules:
      # When each server last answered, and who it was then.
      - record: headcount:server:last_seen
        expr: |
          max by (job, namespace, app_kubernetes_io_instance, instance, node_id, group) (
            timestamp(headcount_node_info) or on (job, instance) timestamp(headcount_build_info)
          )
      # 1 for each target that is a server, also while it is down. Nodes of a cluster have node_id and group.
      - record: headcount:server
        expr: |
          topk by (job, instance) (1, last_over_time(headcount:server:last_seen[30d])) * 0 + 1
            and on (job, instance) up
      # Servers that Prometheus cannot reach, also those that have never answered.
      - record: headcount:server:down
        expr: |
          (up == 0) * on (job, instance) group_left (node_id, group) headcount:server
            or on (job, instance) up{job=~".*headcount.*"} == 0
            or on (job, instance) (up == 0 and on (job, instance) last_over_time(headcount_build_info[30d]))
      # 1 for each member that another node lists, with its group if any node names that.
      - record: headcount:peer
        expr: |
          group by (job, namespace, app_kubernetes_io_instance, peer, address, group) (headcount_peer_info)
            or on (job, namespace, app_kubernetes_io_instance, peer, address)
              group by (job, namespace, app_kubernetes_io_instance, peer, address) (headcount_peer_connected)
      # Nodes that most of their peers do not reach. So a node that is cut off cannot report all others.
      - record: headcount:peer:away
        expr: |
          label_replace(headcount:peer, "node_id", "$1", "peer", "(.*)")
            and on (job, namespace, app_kubernetes_io_instance, peer)
              avg by (job, namespace, app_kubernetes_io_instance, peer) (headcount_peer_connected * headcount_peer_alive) < 0.5
      # Groups with slots that most nodes do not reach, and the groups of a cluster of which no node answers. Nodes without the
      # metrics of groups tell only that there is such a group. So do targets with a label `group` of their own.
      - record: headcount:group:down
        expr: |
          avg by (job, namespace, app_kubernetes_io_instance, group) (headcount_group_nodes_reachable > bool 0) <= 0.5
            and on (job, namespace, app_kubernetes_io_instance, group) headcount_group_slots{exported_group=""} > 0
          or (
            count by (job, namespace, app_kubernetes_io_instance, group) (headcount:server:down{node_id!=""}) > 1
              or max by (job, namespace, app_kubernetes_io_instance) (headcount_cluster_slots_down) > 0
          ) unless on (job, namespace, app_kubernetes_io_instance) headcount_group_slots{exported_group=""}
      # Nodes that are away for no reason that another alert names.
      - record: headcount:peer:away_only
        expr: |
          headcount:peer:away
            unless on (job, namespace, app_kubernetes_io_instance, node_id) headcount:server:down
            unless on (job, namespace, app_kubernetes_io_instance, group) headcount:group:down
      # The current problems of each server, with the severity of their alerts.
      - record: headcount:problem
        expr: headcount_problem == 1
        labels: { severity: info }
      - record: headcount:problem
        expr: headcount_problem == 2
        labels: { severity: warning }
      - record: headcount:problem
        expr: headcount_problem == 3
        labels: { severity: critical }

      - alert: HeadcountGroupDown
        expr: headcount:group:down
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "No node of {{ with $labels.group }}the group {{ . }}{{ else }}a group{{ end }} in {{ $labels.job }} can be reached"
          description: "Commands on its keys fail with CLUSTERDOWN. Start one of its nodes. If their data is lost, follow docs/operate/recovery.md."
      # Other nodes serve the keys of this one.
      - alert: HeadcountDown
        expr: |
          headcount:server:down
            and on (job, namespace, app_kubernetes_io_instance, group) headcount_group_nodes
            unless on (job, namespace, app_kubernetes_io_instance, group) headcount:group:down
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus"
          description: "The server is down or cut off, or refuses the login of Prometheus. `up` and the page Targets of Prometheus have the error."
      # No other node is known to serve them.
      - alert: HeadcountDown
        expr: |
          headcount:server:down
            unless on (job, namespace, app_kubernetes_io_instance, group) (headcount_group_nodes or headcount:group:down)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus"
          description: "The server is down or cut off, or refuses the login of Prometheus. `up` and the page Targets of Prometheus have the error."
      # A target that is down and has never told its id is taken for the node that is away.
      - alert: HeadcountPeerAway
        expr: |
          headcount:peer:away_only unless on (job, namespace, app_kubernetes_io_instance) (
            count by (job, namespace, app_kubernetes_io_instance) (headcount:server:down{node_id=""})
              >= count by (job, namespace, app_kubernetes_io_instance) (headcount:peer:away_only)
          )
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Most nodes cannot reach {{ $labels.address }}"
          description: "It has ended, or is cut off and counts apart until it is back. If it is gone for good, remove it by CLUSTER FORGET."
      - alert: HeadcountLinksDown
        expr: |
          count by (job, namespace, app_kubernetes_io_instance) (
            headcount_peer_connected == 0
              unless on (job, namespace, app_kubernetes_io_instance, peer) headcount:peer:away
              unless on (job, instance) (headcount:server and on (job, namespace, app_kubernetes_io_instance, node_id) headcount:peer:away)
          )
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Some nodes of {{ $labels.job }} cannot reach each other, although most others reach them"
          description: "`headcount_peer_connected == 0` names them. Check the network between them."
      # Prometheus has lost a target. Nodes that their cluster has removed do not count.
      - alert: HeadcountMissing
        expr: |
          count by (job, namespace, app_kubernetes_io_instance) (headcount:server offset 1h)
            unless count by (job, namespace, app_kubernetes_io_instance) (headcount:server)
              >= count by (job, namespace, app_kubernetes_io_instance) (headcount:server offset 1h)
            unless count by (job, namespace, app_kubernetes_io_instance) (headcount:server)
              > max by (job, namespace, app_kubernetes_io_instance) (headcount_cluster_peers)
            unless on (job, namespace, app_kubernetes_io_instance) (headcount:peer:away or headcount:group:down)
            and on () headcount_build_info
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has fewer servers than the {{ $value }} of an hour ago"
          description: "If a server was removed on purpose, this ends within the hour."
      - alert: HeadcountAbsent
        expr: absent(headcount_build_info) unless on () headcount:server:down
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus has no metrics of any Headcount server"
          description: "All are down, or Prometheus has lost their targets."

      - alert: HeadcountDataLost
        expr: max by (job, namespace, app_kubernetes_io_instance, group) (headcount_group_data_lost) == 1
        labels: { severity: critical }
        annotations:
          summary: "The group {{ $labels.group }} in {{ $labels.job }} has started again without its data"
          description: "Its counts have begun again at 0. Restore a backup with `headcount restore --group`, as docs/operate/recovery.md says."
      # A node that is down is still a member, and has an alert of its own.
      - alert: HeadcountSingleCopy
        expr: |
          max by (job, namespace, app_kubernetes_io_instance, group) (headcount_group_nodes) == 1
            and on (job, namespace, app_kubernetes_io_instance, group) headcount_group_slots > 0
            and on (job, namespace, app_kubernetes_io_instance) headcount_cluster_peers > 0
            unless on (job, namespace, app_kubernetes_io_instance, group) headcount:group:down
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The group {{ $labels.group }} in {{ $labels.job }} has only one node"
          description: "If that node loses its disk, its keys are lost. Start another node with this cluster-group."
      # Regular comparisons copy keys, too. So the causes that are known count whether or not keys are copied.
      - alert: HeadcountMoveStalled
        expr: |
          max by (job, namespace, app_kubernetes_io_instance) (headcount_cluster_slots_moving) > 0
            and on (job, namespace, app_kubernetes_io_instance) (
              headcount:peer:away
                or headcount:problem{kind="move-stalled"}
                or (headcount_group_slots_arriving > 0 and headcount_group_nodes == 0)
                or sum by (job, namespace, app_kubernetes_io_instance) (increase(headcount_cluster_keys_pulled_total[5m])) == 0
            )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The move of {{ $value }} key slots in {{ $labels.job }} makes no progress"
          description: "Their old groups still serve them. moves_wait_for in INFO says what the move waits for."
      - alert: HeadcountPeerLags
        expr: |
          max by (job, namespace, app_kubernetes_io_instance, peer, address) (
            headcount_peer_lag_seconds > 10 and headcount_peer_connected == 1
          ) * on (job, namespace, app_kubernetes_io_instance, peer, address) group_left (group) headcount:peer
            unless on (job, namespace, app_kubernetes_io_instance, peer) headcount:peer:away
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.address }} lags up to {{ $value }} s behind its peers"
      - alert: HeadcountMembersDiffer
        expr: |
          count by (job, namespace, app_kubernetes_io_instance) (headcount_cluster_view_agreed == 0)
            unless on (job, namespace, app_kubernetes_io_instance) headcount:peer:away
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The nodes of {{ $labels.job }} do not agree on who is a member"
      - alert: HeadcountClocksDiffer
        expr: |
          count by (job, namespace, app_kubernetes_io_instance) (
            headcount_cluster_clocks_off > 0 or increase(headcount_cluster_refused_stamps_total[5m]) > 0
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Clocks of the nodes of {{ $labels.job }} differ. Is NTP running?"
          description: "headcount_peer_clock_offset_seconds shows which clock is off."
      - alert: HeadcountNoQuorum
        expr: |
          sum by (job, namespace, app_kubernetes_io_instance) (increase(headcount_linearizable_no_quorum_total[5m])) > 0
            or count by (job, namespace, app_kubernetes_io_instance) (
              headcount:problem{kind="no-quorum"} and headcount:problem offset 1m
            )
        labels: { severity: critical }
        annotations:
          summary: "Linearizable keys are unavailable in {{ $labels.job }}: too few voters answer"
      - alert: HeadcountPrimaryNoQuorum
        expr: |
          sum by (job, namespace, app_kubernetes_io_instance, group) (
            headcount_primary_lacks_quorum * on (job, instance) group_left (group) headcount:server
          ) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Nodes of group {{ $labels.group }} in {{ $labels.job }} have no majority, and refuse decisions"
          description: >-
            They count, read and update, but refuse SET NX, pops, scripts and the keys of primary-prefix. Start the other nodes, or
            repair the network.
      - alert: HeadcountTwoPrimaries
        expr: |
          sum by (job, namespace, app_kubernetes_io_instance, group) (
            headcount_primary * headcount_primary_needed * on (job, instance) group_left (group) headcount:server
          ) > 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Group {{ $labels.group }} in {{ $labels.job }} has several primaries"
          description: "Jobs, ids and locks can be given out twice. Repair the network. The default, primary-quorum yes, prevents this."
      # A rolling restart causes up to one failover for each node.
      - alert: HeadcountFailovers
        expr: |
          max by (job, namespace, app_kubernetes_io_instance, group) (
            increase(headcount_primary_failovers_total[30m]) * headcount_primary_needed
              * on (job, instance) group_left (group) headcount:server
          ) > 5.5
        labels: { severity: warning }
        annotations:
          summary: "The primary of group {{ $labels.group }} in {{ $labels.job }} keeps changing"
          description: "Look for restarts and lost connections in the logs, or raise cluster-node-timeout."
      # Limits are there to refuse some requests, so only a lasting share of them fires this.
      - alert: HeadcountLimitsRefuse
        expr: |
          sum by (job, namespace, app_kubernetes_io_instance, group) (
            rate(headcount_limits_refused_total[5m]) * on (job, instance) group_left (group) headcount:server
          ) / sum by (job, namespace, app_kubernetes_io_instance, group) (
            (rate(headcount_limits_refused_total[5m]) + rate(headcount_limits_allowed_total[5m]))
              * on (job, instance) group_left (group) headcount:server
          ) > 0.1
        for: 10m
        labels: { severity: info }
        annotations:
          summary: "Limits in {{ $labels.job }} refuse {{ $value | humanizePercentage }} of their requests"
          description: "A client asks for too much, or a limit is too low."

      - alert: HeadcountRestarts
        expr: |
          (resets(headcount_uptime_seconds[30m]) > 2)
            * on (job, instance) group_left (group) headcount:server
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has restarted {{ $value }} times in half an hour"
      - alert: HeadcountLoads
        expr: |
          (headcount_loading == 1)
            * on (job, instance) group_left (group) headcount:server
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has been loading its data for 15 minutes, and serves no clients"
      - alert: HeadcountRefusesWrites
        expr: |
          (headcount_writes_refused == 1 or max without (kind) (headcount_problem{kind="memory-full"}) > 0)
            * on (job, instance) group_left (group) headcount:server
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses all writes"
          description: "Its disk fails, or maxmemory is reached: /ready has the reason. Reads go on."
      - alert: HeadcountDiskFails
        expr: |
          (
            headcount_log_last_write_success == 0 or headcount_snapshot_last_success == 0
              or max without (kind) (headcount_problem{kind="snapshot-fails"}) > 0
          ) * on (job, instance) group_left (group) headcount:server
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot write to its disk"
      - alert: HeadcountNoBackup
        expr: |
          (headcount_backup_last_success == 0)
            * on (job, instance) group_left (group) headcount:server
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot write its backups"
      - alert: HeadcountMemoryNearlyFull
        expr: |
          (headcount_memory_used_bytes / (headcount_memory_max_bytes > 0) > 0.9)
            * on (job, instance) group_left (group) headcount:server
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has used 90 % of maxmemory"
      - alert: HeadcountMachineNearlyFull
        expr: |
          (
            headcount_memory_resident_bytes / headcount_memory_system_bytes > 0.9
              or max without (kind) (headcount_problem{kind="machine-full"}) > 0
          ) * on (job, instance) group_left (group) headcount:server
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} takes 90 % of the memory of its machine or container"
          description: "Beyond it, the system ends the process. A lower maxmemory refuses writes or evicts keys instead."
      - alert: HeadcountClientsNearlyFull
        expr: |
          (headcount_clients_connected / headcount_clients_max > 0.9)
            * on (job, instance) group_left (group) headcount:server
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has 90 % of maxclients"
      - alert: HeadcountConnectionsRefused
        expr: |
          (increase(headcount_connections_rejected_total[5m]) > 0)
            * on (job, instance) group_left (group) headcount:server
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses clients: maxclients is reached"
      - alert: HeadcountCertificateExpires
        expr: |
          (headcount_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400)
            * on (job, instance) group_left (group) headcount:server
        labels: { severity: warning }
        annotations:
          summary: "The TLS certificate of {{ $labels.instance }} expires soon"
      - alert: HeadcountVoterFails
        expr: |
          (headcount_linearizable_log_failed == 1)
            * on (job, instance) group_left (group) headcount:server
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot write the log of linearizable keys, and no longer votes"

      # The problems that no alert above covers. They keep their labels kind and severity.
      - alert: HeadcountNodeProblem
        expr: |
          (
            headcount:problem{kind=~"backup-old|busy-script|data-partial|disk-nearly-full|disk-slow|disk-stuck"}
              or headcount:problem{kind=~"data-set-aside|evicting|forgotten|memory-only|only-node"}
          ) * on (job, instance) group_left (group) headcount:server
        for: 1m
        annotations:
          summary: "{{ $labels.instance }} has the problem {{ $labels.kind }}"
          description: "GET /problems on this server says what it means and what to do."
      # Several nodes report each of these at once, so only the worst report counts.
      - alert: HeadcountClusterProblem
        expr: |
          max by (job, namespace, app_kubernetes_io_instance, kind, severity) (
            topk by (job, namespace, app_kubernetes_io_instance, kind) (1,
              headcount:problem{kind=~"conflicts|primary-conflicts|events-unread|events-wait|recording-full|garbage-held"}
                or headcount:problem{kind=~"tokens-full|tokens-nearly-full"}
                or headcount:problem{kind=~"group-in-one-region|link-tunnelled|majority-in-one-region|region-missing"}
                or headcount:problem{kind=~"peer-refused|prefix-doubtful|settings-differ|users-differ|voters-differ|voters-missing"}
                or headcount:problem{kind=~"group-of-two|view-mismatch"}
            )
          )
        for: 2m
        annotations:
          summary: "{{ $labels.job }} has the problem {{ $labels.kind }}"
          description: "`headcount_problem > 0` names the nodes. `headcount status` on one of them says what it means and what to do."
