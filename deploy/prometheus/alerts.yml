# Symptoms that somebody has to look at. Each has a page in docs/runbooks. Every series of a node or a router has
# the label cluster: the cluster's ID, or the label of that name that you give the target in Prometheus.
groups:
  - name: stockade
    rules:
      - alert: StockadeInvariantViolated
        expr: max by (cluster, node) (max_over_time(stockade_node_fault{kind="invariant"}[1m])) > 0 or sum by (cluster) (increase(stockade_shard_false_refusals_total[1h])) > 0
        labels: {severity: "{{ if $labels.node }}critical{{ else }}warning{{ end }}"}
        annotations:
          summary: A promise is broken, or nearly was
          description: "{{ with $labels.node }}Node {{ . }} stopped before it could sell a unit twice.{{ else }}A read of all shards has missed units within the last hour. Nobody was refused for that.{{ end }}"
          runbook: docs/runbooks/StockadeInvariantViolated.md
      - alert: StockadeNodeDamaged
        expr: max by (cluster, node) (stockade_node_fault{kind="data"}) > 0
        labels: {severity: critical}
        annotations:
          summary: A node can't use its data
          description: "Node {{ $labels.node }} has ended over what is on its disk, and does not start until somebody sees to it. Nothing was sold twice."
          runbook: docs/runbooks/StockadeNodeDamaged.md
      - alert: StockadeStockStranded
        expr: |-
          max by (cluster, shard) (min_over_time(stockade_shard_units{state="in_transit"}[2m]) and stockade_shard_units{state="in_transit"}) > 0
          unless on (cluster, shard) max by (cluster, shard) (rate(stockade_transfers_total[2m])) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Units do not arrive
          description: "{{ $value }} units have been on their way from shard {{ $labels.shard }} to others for two minutes, and can't be sold."
          runbook: docs/runbooks/StockadeStockStranded.md
      - alert: StockadeShardWithoutLeader
        # No node leads a shard that is in use, or no router reaches the one that does. Or none of the nodes that there were answers,
        # unless a new cluster has taken their place: on some of their machines, or in Prometheus's list of targets.
        expr: |-
          (
            max by (cluster, shard) (stockade_shard_ready) == 0
            or max by (cluster, shard) (stockade_shard_reachable unless on (cluster, instance) stockade_shard_ready) == 0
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
          summary: A shard serves nobody
          description: "{{ with $labels.shard }}Nobody has served shard {{ . }} for ten seconds. Its part of all stock can't be sold, and keys whose home it is get 503.{{ else }}No node of the cluster answers Prometheus: nothing can be sold, or its token is refused.{{ end }}"
          runbook: docs/runbooks/StockadeShardWithoutLeader.md
      - alert: StockadeBalancerFails
        # What HAProxy answers itself no node or router counts.
        expr: |-
          (
            sum by (cluster, instance) (rate(haproxy_frontend_http_responses_total{proxy="selling",code="5xx"}[1m]))
            - sum by (cluster, instance) (rate(haproxy_server_http_responses_total{proxy=~"routers|waiting",code="5xx"}[1m]))
          ) / clamp_min(sum by (cluster, instance) (rate(haproxy_frontend_http_responses_total{proxy="selling"}[1m])), 1) > 0.05
          or sum by (cluster, instance) (haproxy_backend_active_servers{proxy="routers"}) == 0
          or sum by (cluster, instance) (up{job="haproxy"}) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Buyers don't get through the load balancer
          description: "HAProxy at {{ $labels.instance }} {{ if $value }}answers {{ $value | humanizePercentage }} of the requests itself, with an error.{{ else }}has no router to send to, or does not run.{{ end }}"
          runbook: docs/runbooks/StockadeBalancerFails.md
      - alert: StockadeShopRefused
        expr: sum by (cluster) (stockade:shop_requests:rate1m{code=~"unauthorized|forbidden"}) / clamp_min(sum by (cluster) (stockade:shop_requests:rate1m), 1) > 0.5
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: The shop's token is refused
          description: "{{ $value | humanizePercentage }} of the requests of the last minute got 401 or 403."
          runbook: docs/runbooks/StockadeShopRefused.md
      - alert: StockadeErrorsNow
        expr: stockade:request_error_ratio:rate1m > 0.05
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: One request in twenty fails
          description: "{{ $value | humanizePercentage }} of the requests of the last minute failed because of the service."
          runbook: docs/runbooks/StockadeErrorsNow.md
      - alert: StockadeErrorBudgetBurnsFast
        expr: stockade:request_error_ratio:rate1h > 0.0144 and stockade:request_error_ratio:rate5m > 0.0144
        labels: {severity: critical}
        annotations:
          summary: The month's error budget is gone within two days
          description: "{{ $value | humanizePercentage }} of the requests of the last hour failed; the objective is 0.1 %."
          runbook: docs/runbooks/StockadeErrorBudgetBurnsFast.md
      - alert: StockadeErrorBudgetBurnsSlowly
        expr: stockade:request_error_ratio:rate6h > 0.006 and stockade:request_error_ratio:rate30m > 0.006
        labels: {severity: warning}
        annotations:
          summary: The month's error budget is gone within five days
          description: "{{ $value | humanizePercentage }} of the requests of the last six hours failed; the objective is 0.1 %."
          runbook: docs/runbooks/StockadeErrorBudgetBurnsSlowly.md
      - alert: StockadeShedding
        expr: stockade:request_shed_ratio:rate1m > 0.01
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: Requests are refused because there are too many
          description: "{{ $value | humanizePercentage }} of the requests of the last minute were refused at once with 503 overloaded."
          runbook: docs/runbooks/StockadeShedding.md
      - alert: StockadeExpiryLag
        expr: max by (cluster, shard) (stockade_shard_expiry_lag_seconds * on (cluster, instance, shard) group_left () stockade_shard_ready) > 5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Expired units do not come back
          description: "Reservations of shard {{ $labels.shard }} have been due for {{ $value | humanizeDuration }} and still hold their units."
          runbook: docs/runbooks/StockadeExpiryLag.md
      - alert: StockadeSlowSync
        expr: histogram_quantile(0.99, sum by (le, cluster, instance) (rate(stockade_log_write_seconds_bucket[5m]))) > 0.1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A disk is slow
          description: "One write in a hundred to the log on {{ $labels.instance }} takes more than {{ $value | humanizeDuration }}. Every sale waits for such writes."
          runbook: docs/runbooks/StockadeSlowSync.md
      - alert: StockadeDiskFilling
        expr: stockade_data_free_bytes / stockade_data_size_bytes < 0.1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A disk is nearly full
          description: "{{ $value | humanizePercentage }} of the disk of {{ $labels.instance }} is left. A node whose disk is full ends itself."
          runbook: docs/runbooks/StockadeDiskFilling.md
      - alert: StockadeMemoryFilling
        expr: stockade_memory_used_ratio > 0.7
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A node's memory fills with reservations
          description: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory for what lives. At 100% new reservations are refused."
          runbook: docs/runbooks/StockadeMemoryFilling.md
      - alert: StockadeFollowerBehind
        expr: max by (cluster, shard, peer) (stockade_shard_follower_lag_entries) > 512
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A replica does not keep up
          description: "The replica of shard {{ $labels.shard }} on {{ $labels.peer }} is {{ $value }} entries behind. Until it has caught up it does not protect against a failure."
          runbook: docs/runbooks/StockadeFollowerBehind.md
      - alert: StockadeSnapshotOld
        expr: time() - stockade_snapshot_timestamp_seconds > 3600 and stockade_snapshot_timestamp_seconds > 0 and on (cluster, instance, shard) increase(stockade_shard_commit_index[1h]) > 100000
        labels: {severity: warning}
        annotations:
          summary: No snapshot for an hour
          description: "{{ $labels.instance }} has not written a snapshot of shard {{ $labels.shard }} for {{ $value | humanizeDuration }}, and its log grows: a restart takes long."
          runbook: docs/runbooks/StockadeSnapshotOld.md
      - alert: StockadeBackupOld
        # Of a cluster that is older than a day. A node that is away still counts.
        expr: time() - max by (cluster) (max_over_time(stockade_backup_timestamp_seconds[1d])) > 86400 and on (cluster) group by (cluster) (max_over_time(stockade_backup_timestamp_seconds[1d] offset 1d))
        labels: {severity: warning}
        annotations:
          summary: No backup for a day
          description: "{{ if gt $value 1e9 }}None has been taken yet.{{ else }}The last one was taken {{ $value | humanizeDuration }} ago.{{ end }} If all disks are lost, so is what was sold since."
          runbook: docs/runbooks/StockadeBackupOld.md
      - alert: StockadeEventsBehind
        expr: stockade_sink_behind_seconds > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Events do not arrive
          description: "{{ $labels.instance }} has had events left to bring to its sink for {{ $value | humanizeDuration }}."
          runbook: docs/runbooks/StockadeEventsBehind.md
      - alert: StockadeCertificateEnds
        expr: stockade_certificate_end_timestamp_seconds - time() < 14 * 86400 and stockade_certificate_end_timestamp_seconds > 0
        labels: {severity: "{{ if lt $value 172800.0 }}critical{{ else }}warning{{ end }}"} # two days
        annotations:
          summary: A certificate ends soon
          description: "A certificate of {{ $labels.instance }} {{ if gt $value 0.0 }}ends in {{ $value | humanizeDuration }}. From then on{{ else }}has ended:{{ end }} nobody connects to it."
          runbook: docs/runbooks/StockadeCertificateEnds.md
      - alert: StockadeClockSkew
        expr: abs(stockade_peer_clock_offset_seconds) > 0.5
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Clocks differ
          description: "The clocks of {{ $labels.instance }} and {{ $labels.peer }} differ by {{ $value | humanizeDuration }}."
          runbook: docs/runbooks/StockadeClockSkew.md
      - alert: StockadeDown
        expr: up{job="stockade"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A process does not answer
          description: "{{ $labels.instance }} has not answered a scrape for a minute."
          runbook: docs/runbooks/StockadeDown.md
      - alert: StockadeCutOff
        expr: count by (cluster, instance) (stockade_shard_reachable == 0 and on (cluster, shard) max by (cluster, shard) (stockade_shard_ready) == 1 unless on (cluster, instance, shard) stockade_shard_idle == 1)
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: A process does not reach the others
          description: "{{ $labels.instance }} runs, but can't sell from {{ $value }} of the shards that others sell from."
          runbook: docs/runbooks/StockadeCutOff.md
      - alert: StockadeNoneMayFail
        # All say so, or one that is not cut off itself: a cut between two nodes is seen only by these.
        expr: |
          max by (cluster) (stockade_failure_tolerance) == 0
          or min by (cluster) (stockade_failure_tolerance and on (cluster, instance)
            min by (cluster, instance) (stockade_shard_reachable unless on (cluster, instance, shard) stockade_shard_idle == 1) == 1) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: One more failure stops sales
          description: "For five minutes no node of the cluster could fail without stopping a shard."
          runbook: docs/runbooks/StockadeNoneMayFail.md
      - alert: StockadeRestarts
        expr: changes(process_start_time_seconds{job="stockade"}[30m]) > 3
        labels: {severity: warning}
        annotations:
          summary: A process restarts again and again
          description: "{{ $labels.instance }} has started {{ $value }} times within half an hour."
          runbook: docs/runbooks/StockadeRestarts.md
      - alert: StockadePanic
        expr: increase(stockade_http_panics_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: A request made a handler panic
          description: "{{ $labels.instance }} answered a request with 500 because of a fault of the program. The log has its stack."
          runbook: docs/runbooks/StockadePanic.md
