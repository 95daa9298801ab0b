# Alerting rules for Stockade. They depend on the recording rules in rules.yml. Each alert has a runbook in
# docs/runbooks.
#
# Every series from a node or router has a "cluster" label that contains the cluster ID. To see a name instead, set a
# "cluster" label on the Prometheus targets.
groups:
  - name: stockade
    rules:
      - alert: StockadeInvariantViolated
        expr: max by (cluster, node) (max_over_time(stockade_node_fault{kind="invariant"}[1m])) > 0 or sum by (cluster) (increase(stockade_shard_false_refusals_total[1h])) > 0
        labels: {severity: "{{ if $labels.node }}critical{{ else }}warning{{ end }}"}
        annotations:
          summary: An internal consistency check failed
          description: "{{ with $labels.node }}Node {{ . }} detected an invariant violation and exited to avoid returning incorrect results.{{ else }}In the last hour, a read of stock across all shards missed some units. Stockade discarded the result, so no request was rejected because of it.{{ end }}"
          runbook: docs/runbooks/StockadeInvariantViolated.md
      - alert: StockadeNodeDamaged
        expr: max by (cluster, node) (stockade_node_fault{kind="data"}) > 0
        labels: {severity: critical}
        annotations:
          summary: A node has corrupt or diverged data
          description: "Node {{ $labels.node }} exited because its data is corrupt or differs from the other nodes' data. The node cannot start until you repair it."
          runbook: docs/runbooks/StockadeNodeDamaged.md
      - alert: StockadeDataFilesLost
        expr: max by (cluster, node) (stockade_node_data_files_lost) > 0
        labels: {severity: critical}
        annotations:
          summary: Data files of a node were removed or replaced
          description: "Data files of node {{ $labels.node }} were removed or replaced, and its memory may hold the last copy of some orders. Take a backup before you stop or restart any node."
          runbook: docs/runbooks/StockadeDataFilesLost.md
      - alert: StockadeDiskFull
        # The other processes report a node that has exited. A node that still runs reports its own free space.
        expr: max by (cluster, node) (stockade_node_fault{kind="disk_full"}) > 0 or max by (cluster, instance) (stockade_data_free_bytes) < 1000000
        labels: {severity: critical}
        annotations:
          summary: A node's disk is full
          description: "{{ with $labels.node }}Node {{ . }} exited because its disk is full. Its data is intact. The node cannot run until you free up space.{{ else }}The data disk of {{ $labels.instance }} is full. The node exits as soon as it needs more space.{{ end }}"
          runbook: docs/runbooks/StockadeDiskFull.md
      - alert: StockadeStockStranded
        expr: |-
          max by (cluster, shard) (min_over_time(stockade_shard_units{state="in_transit"}[2m]) and stockade_shard_units{state="in_transit"}) > 0
          unless on (cluster, shard) max by (cluster, shard) (rate(stockade_transfers_total[2m])) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Stock is stuck in transit between shards
          description: "Shard {{ $labels.shard }} has had units in transit to other shards for about 3 minutes, and has sent no other transfer in that time. {{ $value }} units cannot be sold until they arrive."
          runbook: docs/runbooks/StockadeStockStranded.md
      - alert: StockadeShardWithoutLeader
        # Fires in four cases:
        # - An active shard has no scraped leader. This case is suppressed if all scraped replicas reach a leader.
        #   StockadeDown then fires instead, and only the alerts on errors show whether that leader serves requests.
        # - An active shard has no scraped replica, and no process can reach its leader.
        # - No standalone router can reach the leader of an active shard. A router has no replica and no data directory.
        # - The cluster was seen in the last day, but none of its nodes can be scraped now. This case is suppressed if a
        #   new cluster has replaced the old one, either on some of the same machines or in the list of targets.
        expr: |-
          (
            max by (cluster, shard) (stockade_shard_ready) == 0
              unless min by (cluster, shard) (stockade_shard_reachable and on (cluster, instance, shard) stockade_shard_ready) == 1
            or max by (cluster, shard) (stockade_shard_reachable unless on (cluster, shard) stockade_shard_ready) == 0
            or max by (cluster, shard) (stockade_shard_reachable unless on (cluster, instance) (stockade_shard_ready or stockade_data_size_bytes)) == 0
          ) unless on (cluster, shard) min by (cluster, shard) (stockade_shard_idle) == 1
          or group by (cluster) (last_over_time(stockade_shard_ready[1d:5m]))
            unless on (cluster) (last_over_time(stockade_shard_ready[1d:5m]) and on (instance) stockade_shard_ready or stockade_shard_ready)
            unless on (cluster) (
              (group by (cluster) (last_over_time(stockade_shard_ready[1d:5m])) unless on (cluster) (last_over_time(stockade_shard_ready[1d:5m]) and on (instance) up))
              and on () (stockade_shard_ready unless on (cluster) stockade_shard_ready offset 1d)
            )
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: A shard has no leader or is unreachable
          description: "{{ with $labels.shard }}Shard {{ . }} has had no reachable leader for 10 seconds. Its stock cannot be sold, and requests that need this shard fail with 503. Any other active shard may keep selling.{{ else }}Prometheus cannot scrape any node of the cluster. Either the whole cluster is down, or Prometheus has lost access to it.{{ end }}"
          runbook: docs/runbooks/StockadeShardWithoutLeader.md
      - alert: StockadeBalancerFails
        # Errors that HAProxy generates do not appear in the metrics of any node or router.
        expr: |-
          (
            sum by (cluster, instance) (rate(haproxy_frontend_http_responses_total{proxy="selling",code="5xx"}[1m]))
            - sum by (cluster, instance) (rate(haproxy_server_http_responses_total{proxy=~"routers|shared-waits|urgent|waiting",code="5xx"}[1m]))
          ) / clamp_min(sum by (cluster, instance) (rate(haproxy_frontend_http_responses_total{proxy="selling"}[1m])), 1) > 0.05
          or (
            sum by (cluster, instance) (haproxy_backend_active_servers{proxy="routers"}) == 0
            unless sum by (cluster, instance) (haproxy_backend_backup_servers{proxy="routers"}) > 0
          )
          or sum by (cluster, instance) (up{job="haproxy"}) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Requests are failing at the load balancer
          description: "HAProxy at {{ $labels.instance }} {{ if $value }}is failing {{ $value | humanizePercentage }} of requests with its own 5xx errors.{{ else }}has no healthy router, is down, or cannot be scraped.{{ end }}"
          runbook: docs/runbooks/StockadeBalancerFails.md
      - alert: StockadeShopRefused
        expr: sum by (cluster) (stockade:shop_requests:rate1m{code=~"unauthorized|forbidden"}) / clamp_min(sum by (cluster) (stockade:shop_requests:rate1m), 1) > 0.5
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Most storefront requests fail with 401 or 403
          description: "{{ $value | humanizePercentage }} of storefront requests failed with 401 or 403 in the last minute. Check your application's API token."
          runbook: docs/runbooks/StockadeShopRefused.md
      - alert: StockadeErrorsNow
        expr: stockade:request_error_ratio:rate1m > 0.05
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: More than 5% of storefront requests are failing
          description: "{{ $value | humanizePercentage }} of storefront requests failed with a server error in the last minute."
          runbook: docs/runbooks/StockadeErrorsNow.md
      - alert: StockadeErrorBudgetBurnsFast
        # The threshold is 14.4 times the error rate that an objective of 99.9% allows.
        expr: stockade:request_error_ratio:rate1h > 0.0144 and stockade:request_error_ratio:rate5m > 0.0144
        labels: {severity: critical}
        annotations:
          summary: The monthly error budget is burning fast
          description: "{{ $value | humanizePercentage }} of storefront requests failed in the last hour, against an objective of 0.1%. At this rate, a month's error budget lasts about 2 days or less."
          runbook: docs/runbooks/StockadeErrorBudgetBurnsFast.md
      - alert: StockadeErrorBudgetBurnsSlowly
        # The threshold is six times the error rate that an objective of 99.9% allows.
        expr: stockade:request_error_ratio:rate6h > 0.006 and stockade:request_error_ratio:rate30m > 0.006
        labels: {severity: warning}
        annotations:
          summary: The monthly error budget is burning slowly
          description: "{{ $value | humanizePercentage }} of storefront requests failed in the last 6 hours, against an objective of 0.1%. At this rate, a month's error budget lasts 5 days or less."
          runbook: docs/runbooks/StockadeErrorBudgetBurnsSlowly.md
      - alert: StockadeShedding
        expr: stockade:request_shed_ratio:rate1m > 0.01
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: Requests are being rejected because of overload
          description: "{{ $value | humanizePercentage }} of storefront requests were rejected with 503 overloaded in the last minute."
          runbook: docs/runbooks/StockadeShedding.md
      - alert: StockadeConnectionsWaiting
        expr: sum by (cluster, instance, port) (rate(stockade_tls_handshake_wait_seconds_total[1m])) > 5
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: New connections are waiting for CPU time
          description: "On average, {{ $value | humanize }} connections to the {{ $labels.port }} port of {{ $labels.instance }} were waiting for their TLS handshakes in the last minute."
          runbook: docs/runbooks/StockadeConnectionsWaiting.md
      - alert: StockadeExpiryLag
        expr: max by (cluster, shard) (stockade_shard_expiry_lag_seconds * on (cluster, instance, shard) group_left () stockade_shard_ready) > 5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Expired reservations are being released late
          description: "Shard {{ $labels.shard }} is {{ $value | humanizeDuration }} behind in expiring reservations. Their units cannot be sold until the shard catches up."
          runbook: docs/runbooks/StockadeExpiryLag.md
      - alert: StockadeSlowSync
        # The second condition detects a disk that is usually fast but stalls often.
        expr: |-
          max by (cluster, instance) (stockade_fsync_latency_seconds) > 0.03
          or histogram_quantile(0.99, sum by (le, cluster, instance) (rate(stockade_log_write_seconds_bucket[1m]))) > 0.1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Writes to a node's disk are slow
          description: "Writes with fsync on {{ $labels.instance }} take about {{ $value | humanizeDuration }}. Sales are slow if this node leads a shard or is needed for a quorum."
          runbook: docs/runbooks/StockadeSlowSync.md
      - alert: StockadeSlowNetwork
        # The lower limit applies if several shards are active.
        # If one node is far from the others, the alert names only that node.
        # A reservation takes at least one round trip from the leader to a quorum, and another one if it arrives at a
        # different node. Above the limit, an out-of-stock response can take several round trips instead of at most one.
        expr: |-
          stockade_majority_round_trip_seconds > 0.02
          or stockade_majority_round_trip_seconds > 0.01 and on (cluster, instance) count by (cluster, instance) (stockade_shard_idle == 0) > 1
          or max by (cluster, node) (stockade_node_poor_link) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The network between nodes is slow or loses packets
          description: "{{ with $labels.instance }}A round trip from {{ . }} to a majority of the nodes takes {{ $value | humanizeDuration }}.{{ else }}The network link of node {{ $labels.node }} loses packets or goes down repeatedly. Nodes with better links lead its shards.{{ end }} Reservations and sold-out responses can be slow."
          runbook: docs/runbooks/StockadeSlowNetwork.md
      - alert: StockadeSalesStopped
        # Responses with 409 sku-paused do not count as errors, so no other alert reports a stop.
        # Only recent leaders count, because a replica that is cut off does not learn that sales have resumed.
        expr: max by (cluster) (stockade_shard_sales_stopped and on (cluster, instance, shard) max_over_time(stockade_shard_ready[1m]) == 1) == 1
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: All sales have been stopped for 15 minutes
          description: "An operator stopped all sales and has not resumed them. Every new reservation is rejected."
          runbook: docs/runbooks/StockadeSalesStopped.md
      - alert: StockadeDiskFilling
        expr: stockade_data_free_bytes / stockade_data_size_bytes < 0.1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A node's disk is almost full
          description: "The data disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} free space. The node exits if the disk fills up."
          runbook: docs/runbooks/StockadeDiskFilling.md
      - alert: StockadeEventHistoryShortened
        expr: max by (cluster, instance) (increase(stockade_event_history_early_deletions_total{reason="disk"}[1h])) > 0 or max by (cluster, instance) (stockade_event_history_paused) == 1
        labels: {severity: warning}
        annotations:
          summary: Low disk space is shortening a node's event history
          description: "{{ $labels.instance }} is giving up events to keep its disk from filling. Consumers have less time to recover from an outage."
          runbook: docs/runbooks/StockadeEventHistoryShortened.md
      - alert: StockadeSalesHistoryShortened
        expr: max by (cluster, instance) (increase(stockade_sales_history_early_deletions_total{reason="disk"}[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: Low disk space is shortening a node's sales history
          description: "{{ $labels.instance }} has permanently deleted its oldest sales history or audit records to keep its disk from filling."
          runbook: docs/runbooks/StockadeSalesHistoryShortened.md
      - alert: StockadeEventHistoryIncomplete
        # A write times out after five seconds, but leaves no hole if it completes later.
        # The offset ignores a hole until the node has had 15 minutes to fill it.
        expr: |-
          max by (cluster, instance) (increase(stockade_event_history_write_failures_total[15m])) > 0
          or max by (cluster, instance) (min_over_time(stockade_event_history_holes[15m]) and stockade_event_history_holes offset 15m > 0) > 0
        labels: {severity: warning}
        annotations:
          summary: A node's event history is incomplete
          description: "{{ $labels.instance }} has failed to store events, or cannot copy missing events from other replicas. Sales are not affected."
          runbook: docs/runbooks/StockadeEventHistoryIncomplete.md
      - alert: StockadeMemoryFilling
        expr: stockade_memory_used_ratio > 0.7
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A node is approaching its memory limit
          description: "{{ $labels.instance }} is using {{ $value | humanizePercentage }} of the memory that is available for its data. At 100%, new reservations are rejected."
          runbook: docs/runbooks/StockadeMemoryFilling.md
      - alert: StockadeFollowerBehind
        expr: max by (cluster, shard, peer) (stockade_shard_follower_lag_entries) > 512
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A replica is lagging behind its leader
          description: "The replica of shard {{ $labels.shard }} on {{ $labels.peer }} is {{ $value }} log entries behind the leader. If another replica fails, writes stall until this one catches up."
          runbook: docs/runbooks/StockadeFollowerBehind.md
      - alert: StockadeSnapshotOld
        expr: time() - stockade_snapshot_timestamp_seconds > 3600 and stockade_snapshot_timestamp_seconds > 0 and on (cluster, instance, shard) increase(stockade_shard_commit_index[1h]) > 100000
        labels: {severity: warning}
        annotations:
          summary: A busy replica has not written a snapshot for an hour
          description: "{{ $labels.instance }} has not written a snapshot of shard {{ $labels.shard }} for {{ $value | humanizeDuration }}. The shard's log keeps growing, which slows down the next restart."
          runbook: docs/runbooks/StockadeSnapshotOld.md
      - alert: StockadeBackupOld
        # Ignores clusters that are less than three hours old. A backup still counts while the node that served it is down.
        expr: time() - max by (cluster) (max_over_time(stockade_backup_timestamp_seconds[1d])) > 10800 and on (cluster) group by (cluster) (max_over_time(stockade_backup_timestamp_seconds[1d] offset 3h))
        labels: {severity: warning}
        annotations:
          summary: No backup has been created for three hours
          description: "{{ if gt $value 1e9 }}This cluster has never been backed up.{{ else }}The last backup was created {{ $value | humanizeDuration }} ago.{{ end }} Changes that are not in a backup cannot be recovered if all disks are lost."
          runbook: docs/runbooks/StockadeBackupOld.md
      - alert: StockadeEventsLost
        # increase() of stockade_sink_gaps_total would miss a gap that an exporter finds before its first scrape.
        expr: time() - (max_over_time(stockade_sink_last_gap_timestamp_seconds[1h]) > 0) < 3600
        labels: {severity: critical}
        annotations:
          summary: An exporter has missed events
          description: "The event exporter at {{ $labels.instance }} skipped events that the cluster no longer retains. Its destination may lack paid orders."
          runbook: docs/runbooks/StockadeEventsLost.md
      - alert: StockadeEventsAbandoned
        # Unlike stockade_sink_refused_events_total, the file's size survives a restart and drops after a resend.
        expr: stockade_sink_refused_file_bytes > 0
        labels: {severity: critical}
        annotations:
          summary: An exporter has abandoned webhook events
          description: "The event exporter at {{ $labels.instance }} has stopped retrying events that its webhook kept rejecting. The shop may lack paid orders until you resend them."
          runbook: docs/runbooks/StockadeEventsAbandoned.md
      - alert: StockadeEventsExpiring
        # An exporter whose target has no cluster label is compared with the shortest history of all clusters.
        expr: |
          stockade_sink_behind_seconds > 60 >= on (cluster) group_left () max by (cluster) (stockade_event_history_age_seconds > 0) / 2
          or stockade_sink_behind_seconds{cluster=""} > 60 >= scalar(min(max by (cluster) (stockade_event_history_age_seconds > 0))) / 2
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Undelivered events may expire
          description: "The event exporter at {{ $labels.instance }} is {{ $value | humanizeDuration }} behind, which is at least half of the retained history."
          runbook: docs/runbooks/StockadeEventsExpiring.md
      - alert: StockadeEventsBehind
        expr: stockade_sink_behind_seconds > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Event delivery is delayed
          description: "The event exporter at {{ $labels.instance }} has been behind for {{ $value | humanizeDuration }}. Downstream systems are out of date."
          runbook: docs/runbooks/StockadeEventsBehind.md
      - alert: StockadeCertificateEnds
        expr: stockade_certificate_end_timestamp_seconds - time() < 14 * 86400 and stockade_certificate_end_timestamp_seconds > 0
        labels: {severity: "{{ if lt $value 172800.0 }}critical{{ else }}warning{{ end }}"} # critical for the last two days
        annotations:
          summary: A TLS certificate is expiring or has expired
          description: "A certificate used by {{ $labels.instance }} {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}. After that, new TLS connections will fail.{{ else }}has expired. New TLS connections fail.{{ end }}"
          runbook: docs/runbooks/StockadeCertificateEnds.md
      - alert: StockadeTokenExpires
        # Every process reports every token. The latest time counts, because a process may not know of a renewal yet.
        expr: max by (cluster, token) (stockade_token_expiry_timestamp_seconds) - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: An API token is expiring or has expired
          description: "The API token {{ $labels.token }} {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}. After that, its requests will return 401.{{ else }}has expired. Its requests return 401.{{ end }}"
          runbook: docs/runbooks/StockadeTokenExpires.md
      - alert: StockadeClockSkew
        # Each node compares its clock with every other node's, so one wrong clock triggers several alerts.
        expr: abs(stockade_peer_clock_offset_seconds) > 0.5
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Node clocks are out of sync
          description: "The clocks of {{ $labels.instance }} and {{ $labels.peer }} differ by {{ $value | humanizeDuration }}."
          runbook: docs/runbooks/StockadeClockSkew.md
      - alert: StockadeShardTimeLags
        expr: max by (cluster, shard) (stockade_shard_time_lag_seconds) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Shard time is behind the clocks
          description: "The time of shard {{ $labels.shard }} is {{ $value | humanizeDuration }} behind the nodes' clocks, so sales open and end late. Preview the remedy with stockade cluster advance-time --dry-run."
          runbook: docs/runbooks/StockadeShardTimeLags.md
      - alert: StockadeMeasurementFailed
        # A gauge is NaN while its measurement fails, and only NaN differs from itself. Go reports a missing memory limit
        # as the largest integer.
        expr: |-
          label_replace(stockade_data_size_bytes != stockade_data_size_bytes, "measurement", "disk space", "", "")
          or label_replace(stockade_failure_tolerance != stockade_failure_tolerance, "measurement", "cluster status", "", "")
          or label_replace(max without (shard) (stockade_shard_time_lag_seconds != stockade_shard_time_lag_seconds), "measurement", "lag of shard time", "", "")
          or label_replace(stockade_sink_refused_file_bytes != stockade_sink_refused_file_bytes, "measurement", "abandoned events", "", "")
          or label_replace(go_gc_gomemlimit_bytes > 9e18 and stockade_memory_used_ratio, "measurement", "memory limit", "", "")
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A measurement that other alerts need is failing
          description: "{{ $labels.instance }} has been unable to determine the {{ $labels.measurement }} for 2 minutes. The alerts that depend on this measurement cannot fire."
          runbook: docs/runbooks/StockadeMeasurementFailed.md
      - alert: StockadeDown
        expr: up{job="stockade"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A node or router is down or not responding
          description: "Prometheus has been unable to scrape {{ $labels.instance }} for at least 1 minute."
          runbook: docs/runbooks/StockadeDown.md
      - alert: StockadeExporterDown
        # The second condition detects an exporter whose target has disappeared in the last day, such as a deleted pod.
        expr: |-
          max by (cluster, instance) (up{job="stockade-exporter"}) == 0
          or group by (cluster, instance) (last_over_time(stockade_sink_behind_seconds[1d])) unless on (instance) up
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: An event exporter is down or absent
          description: "Prometheus has had no metrics from the event exporter at {{ $labels.instance }} for 2 minutes. Its destination may be receiving no events."
          runbook: docs/runbooks/StockadeExporterDown.md
      - alert: StockadeCutOff
        expr: count by (cluster, instance) (stockade_shard_reachable == 0 and on (cluster, shard) max by (cluster, shard) (stockade_shard_ready) == 1 unless on (cluster, instance, shard) stockade_shard_idle == 1)
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: A node or router cannot reach a shard leader
          description: "{{ $labels.instance }} is running but cannot reach the leader of {{ $value }} of the active shards."
          runbook: docs/runbooks/StockadeCutOff.md
      - alert: StockadeCannotConnect
        expr: stockade_peer_undialable == 1
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: A node cannot open connections to another node
          description: "{{ $labels.instance }} accepts connections from node {{ $labels.peer }}, but cannot open any to it. Check the firewall, DNS and the certificates."
          runbook: docs/runbooks/StockadeCannotConnect.md
      - alert: StockadeNoneMayFail
        # Fires if all processes report a failure tolerance of 0, or if one that can reach every active shard does.
        # The second condition detects a partition between two nodes, which only those two nodes can see.
        expr: |
          max by (cluster) (stockade_failure_tolerance) == 0
          or min by (cluster) (stockade_failure_tolerance and on (cluster, instance)
            min by (cluster, instance) (stockade_shard_reachable unless on (cluster, instance, shard) stockade_shard_idle == 1) == 1) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The cluster cannot tolerate another node failure
          description: "The cluster has had no failure tolerance for 5 minutes. One more node failure could make a shard unavailable."
          runbook: docs/runbooks/StockadeNoneMayFail.md
      - alert: StockadeRestarts
        expr: changes(process_start_time_seconds{job=~"stockade|stockade-exporter"}[30m]) > 3
        labels: {severity: warning}
        annotations:
          summary: A Stockade process is restarting repeatedly
          description: "{{ $labels.instance }} has restarted {{ $value }} times in the last 30 minutes."
          runbook: docs/runbooks/StockadeRestarts.md
      - alert: StockadePanic
        expr: increase(stockade_http_panics_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: A request handler panicked
          description: "A request handler on {{ $labels.instance }} panicked in the last hour, and the request failed with 500. The log contains the stack trace."
          runbook: docs/runbooks/StockadePanic.md
