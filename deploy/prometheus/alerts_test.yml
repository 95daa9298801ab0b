# For each alert a case in which it fires and one in which it does not.
rule_files: [rules.yml, alerts.yml]
evaluation_interval: 1m
tests:
  - name: A node has found a wrong sum
    interval: 15s
    input_series:
      - {series: 'stockade_node_fault{instance="a",node="n1",kind="invariant"}', values: "0x20 1x20"}
      - {series: 'stockade_node_fault{instance="b",node="n1",kind="invariant"}', values: "0x20 1x20"}
    alert_rule_test:
      - {alertname: StockadeInvariantViolated, eval_time: 4m, exp_alerts: []}
      - {alertname: StockadeNodeDamaged, eval_time: 8m, exp_alerts: []}
      - alertname: StockadeInvariantViolated
        eval_time: 8m
        exp_alerts:
          - exp_labels: {node: n1, severity: critical}
            exp_annotations: {"summary": "An internal consistency check failed", "description": "Node n1 detected an invariant violation and exited to avoid returning incorrect results.", "runbook": "docs/runbooks/StockadeInvariantViolated.md"}
  - name: One false refusal
    interval: 15s
    input_series:
      - {series: 'stockade_shard_false_refusals_total{instance="n1",shard="0"}', values: "0x5 1x700"}
    alert_rule_test:
      - alertname: StockadeInvariantViolated
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {"summary": "An internal consistency check failed", "description": "In the last hour, a read of stock across all shards missed some units. Stockade discarded the result, so no request was rejected because of it.", "runbook": "docs/runbooks/StockadeInvariantViolated.md"}
      - {alertname: StockadeInvariantViolated, eval_time: 2h, exp_alerts: []}
  - name: A disk is damaged, and mended
    interval: 15s
    input_series:
      - {series: 'stockade_node_fault{instance="a",node="n2",kind="data"}', values: "0x4 1x20 0x20"}
      - {series: 'stockade_node_fault{instance="b",node="n2",kind="data"}', values: "0x4 1x20 0x20"}
    alert_rule_test:
      - alertname: StockadeNodeDamaged
        eval_time: 3m
        exp_alerts:
          - exp_labels: {node: n2, severity: critical}
            exp_annotations: {"summary": "A node has corrupt or diverged data", "description": "Node n2 exited because its data is corrupt or differs from the other nodes' data. The node cannot start until you repair it.", "runbook": "docs/runbooks/StockadeNodeDamaged.md"}
      - {alertname: StockadeInvariantViolated, eval_time: 3m, exp_alerts: []}
      - {alertname: StockadeNodeDamaged, eval_time: 7m, exp_alerts: []}
  - name: Units wait in shard 1, move in 2, and 3 has only other messages
    interval: 15s
    input_series:
      - {series: 'stockade_shard_units{instance="n1",shard="1",state="in_transit"}', values: "2x60"}
      - {series: 'stockade_transfers_total{instance="n1",shard="1"}', values: "7x60"}
      - {series: 'stockade_shard_units{instance="n1",shard="2",state="in_transit"}', values: "2x60"}
      - {series: 'stockade_transfers_total{instance="n1",shard="2"}', values: "0+3x60"}
      - {series: 'stockade_shard_units{instance="n1",shard="3",state="in_transit"}', values: "0x60"}
      - {series: 'stockade_shard_outbox_messages{instance="n1",shard="3"}', values: "2x60"}
    alert_rule_test:
      - {alertname: StockadeStockStranded, eval_time: 30s, exp_alerts: []}
      - alertname: StockadeStockStranded
        eval_time: 10m
        exp_alerts:
          - exp_labels: {shard: "1", severity: critical}
            exp_annotations: {"summary": "Stock is stuck in transit between shards", "description": "Shard 1 has had units in transit to other shards for about 3 minutes, and has sent no other transfer in that time. 2 units cannot be sold until they arrive.", "runbook": "docs/runbooks/StockadeStockStranded.md"}
  - name: A shard that is not in use
    interval: 15s
    input_series:
      - {series: 'stockade_shard_ready{instance="n1",shard="2"}', values: "0x20"}
      - {series: 'stockade_shard_idle{instance="n1",shard="2"}', values: "1x20"}
    alert_rule_test:
      - {alertname: StockadeShardWithoutLeader, eval_time: 4m, exp_alerts: []}
  - name: A leader that Prometheus cannot scrape, and one that is not ready
    interval: 15s
    input_series:
      - {series: 'stockade_shard_ready{instance="follower",shard="2"}', values: "0x20"}
      - {series: 'stockade_shard_reachable{instance="follower",shard="2"}', values: "1x20"}
      - {series: 'stockade_shard_ready{instance="leader",shard="2"}', values: "1 stale _x8 0x10"}
      - {series: 'stockade_shard_reachable{instance="leader",shard="2"}', values: "1 stale _x8 0x10"}
    alert_rule_test:
      - {alertname: StockadeShardWithoutLeader, eval_time: 2m, exp_alerts: []}
      - alertname: StockadeShardWithoutLeader
        eval_time: 4m
        exp_alerts:
          - exp_labels: {shard: "2", severity: critical}
            exp_annotations: {"summary": "A shard has no leader or is unreachable", "description": "Shard 2 has had no reachable leader for 10 seconds. Its stock cannot be sold, and requests that need this shard fail with 503. Any other active shard may keep selling.", "runbook": "docs/runbooks/StockadeShardWithoutLeader.md"}
  - name: A restore on other machines, and on some of the same
    interval: 15s
    input_series:
      - {series: 'stockade_shard_ready{cluster="moved",instance="a",shard="0"}', values: "1x30 stale"}
      - {series: 'up{instance="a"}', values: "1x30 stale"}
      - {series: 'stockade_shard_ready{cluster="shrunk",instance="b",shard="0"}', values: "1x30 stale"}
      - {series: 'stockade_shard_ready{cluster="shrunk",instance="c",shard="0"}', values: "1x30 stale"}
      - {series: 'up{instance="c"}', values: "1x30 0x200"}
      - {series: 'stockade_shard_ready{cluster="new",instance="b",shard="0"}', values: "_x40 1x200"}
    alert_rule_test:
      - {alertname: StockadeShardWithoutLeader, eval_time: 30m, exp_alerts: []}
  - name: HAProxy answers for the routers, then has none, and passes their errors on
    interval: 15s
    input_series:
      - {series: 'haproxy_frontend_http_responses_total{instance="lb",proxy="selling",code="2xx"}', values: "0+50x80"}
      - {series: 'haproxy_frontend_http_responses_total{instance="lb",proxy="selling",code="5xx"}', values: "0+50x80"}
      - {series: 'haproxy_server_http_responses_total{instance="lb",proxy="routers",server="r1",code="5xx"}', values: "0x20 0+30x60"}
      - {series: 'haproxy_server_http_responses_total{instance="lb",proxy="urgent",server="r1",code="5xx"}', values: "0x20 0+10x60"}
      - {series: 'haproxy_server_http_responses_total{instance="lb",proxy="shared-waits",server="r1",code="5xx"}', values: "0x20 0+10x60"}
      - {series: 'haproxy_backend_active_servers{instance="lb",proxy="routers"}', values: "2x30 0x10 2x40"}
    alert_rule_test:
      - alertname: StockadeBalancerFails
        eval_time: 4m
        exp_alerts:
          - exp_labels: {instance: lb, severity: critical}
            exp_annotations: {"summary": "Requests are failing at the load balancer", "description": "HAProxy at lb is failing 50% of requests with its own 5xx errors.", "runbook": "docs/runbooks/StockadeBalancerFails.md"}
      - alertname: StockadeBalancerFails
        eval_time: 10m
        exp_alerts:
          - exp_labels: {instance: lb, severity: critical}
            exp_annotations: {"summary": "Requests are failing at the load balancer", "description": "HAProxy at lb has no healthy router, is down, or cannot be scraped.", "runbook": "docs/runbooks/StockadeBalancerFails.md"}
      - {alertname: StockadeBalancerFails, eval_time: 15m, exp_alerts: []}
  - name: HAProxy has only a fallback node
    interval: 15s
    input_series:
      - {series: 'haproxy_backend_active_servers{instance="lb",proxy="routers"}', values: "0x20"}
      - {series: 'haproxy_backend_backup_servers{instance="lb",proxy="routers"}', values: "1x20"}
    alert_rule_test:
      - {alertname: StockadeBalancerFails, eval_time: 4m, exp_alerts: []}
  - name: A token is revoked
    interval: 15s
    input_series:
      - {series: 'stockade_http_requests_total{operation="reserve",status="201",code="ok"}', values: "0+90x20 1800x20"}
      - {series: 'stockade_http_requests_total{operation="reserve",status="401",code="unauthorized"}', values: "0+1x20 20+90x20"}
    alert_rule_test:
      - {alertname: StockadeShopRefused, eval_time: 4m, exp_alerts: []}
      - alertname: StockadeShopRefused
        eval_time: 9m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {"summary": "Most storefront requests fail with 401 or 403", "description": "100% of storefront requests failed with 401 or 403 in the last minute. Check your application's API token.", "runbook": "docs/runbooks/StockadeShopRefused.md"}
  - name: A certificate has ended
    interval: 15s
    input_series:
      - {series: 'stockade_certificate_end_timestamp_seconds{instance="n1"}', values: "60x30"}
    alert_rule_test:
      - alertname: StockadeCertificateEnds
        eval_time: 5m
        exp_alerts:
          - exp_labels: {instance: n1, severity: critical}
            exp_annotations: {"summary": "A TLS certificate is expiring or has expired", "description": "A certificate used by n1 has expired. New TLS connections fail.", "runbook": "docs/runbooks/StockadeCertificateEnds.md"}
  - name: StockadeShardWithoutLeader fires
    interval: 15s
    input_series:
      - {series: "stockade_shard_ready{instance=\"n1:8401\",shard=\"2\"}", values: "0x20"}
      - {series: "stockade_shard_ready{instance=\"n2:8401\",shard=\"2\"}", values: "1x10 0x10"}
    alert_rule_test:
      - alertname: StockadeShardWithoutLeader
        eval_time: 4m
        exp_alerts:
          - exp_labels: {"shard": "2", "severity": "critical"}
            exp_annotations: {"summary": "A shard has no leader or is unreachable", "description": "Shard 2 has had no reachable leader for 10 seconds. Its stock cannot be sold, and requests that need this shard fail with 503. Any other active shard may keep selling.", "runbook": "docs/runbooks/StockadeShardWithoutLeader.md"}
  - name: StockadeShardWithoutLeader is quiet
    interval: 15s
    input_series:
      - {series: "stockade_shard_ready{instance=\"n1:8401\",shard=\"2\"}", values: "0x20"}
      - {series: "stockade_shard_ready{instance=\"n2:8401\",shard=\"2\"}", values: "1x20"}
    alert_rule_test:
      - alertname: StockadeShardWithoutLeader
        eval_time: 4m
        exp_alerts: []
  - name: StockadeErrorsNow fires
    interval: 15s
    input_series:
      - {series: "stockade_http_requests_total{instance=\"n1:8401\",operation=\"reserve\",status=\"201\",code=\"ok\"}", values: "0+90x40"}
      - {series: "stockade_http_requests_total{instance=\"n1:8401\",operation=\"reserve\",status=\"504\",code=\"outcome-unknown\"}", values: "0+10x40"}
    alert_rule_test:
      - alertname: StockadeErrorsNow
        eval_time: 5m
        exp_alerts:
          - exp_labels: {"severity": "critical"}
            exp_annotations: {"summary": "More than 5% of storefront requests are failing", "description": "10% of storefront requests failed with a server error in the last minute.", "runbook": "docs/runbooks/StockadeErrorsNow.md"}
  - name: StockadeErrorsNow fires for items of batches
    interval: 15s
    input_series:
      - {series: "stockade_http_requests_total{instance=\"n1:8401\",operation=\"reserve_batch\",status=\"200\",code=\"ok\"}", values: "0+15x40"}
      - {series: "stockade_http_batch_items_total{instance=\"n1:8401\",operation=\"reserve_batch\",code=\"shard-unavailable\"}", values: "0+285x40"}
      - {series: 'stockade_http_batch_items_total{instance="n1:8401",operation="reserve_batch",code="ok"}', values: "0+15x40"}
    alert_rule_test:
      - alertname: StockadeErrorsNow
        eval_time: 5m
        exp_alerts:
          - exp_labels: {"severity": "critical"}
            exp_annotations: {"summary": "More than 5% of storefront requests are failing", "description": "95% of storefront requests failed with a server error in the last minute.", "runbook": "docs/runbooks/StockadeErrorsNow.md"}
  - name: StockadeErrorsNow is quiet
    interval: 15s
    input_series:
      - {series: "stockade_http_requests_total{instance=\"n1:8401\",operation=\"reserve\",status=\"201\",code=\"ok\"}", values: "0+90x40"}
      - {series: "stockade_http_requests_total{instance=\"n1:8401\",operation=\"reserve\",status=\"504\",code=\"outcome-unknown\"}", values: "0+1x40"}
      - {series: "stockade_http_requests_total{instance=\"n1:8401\",operation=\"reserve\",status=\"503\",code=\"overloaded\"}", values: "0+50x40"}
    alert_rule_test:
      - alertname: StockadeErrorsNow
        eval_time: 5m
        exp_alerts: []
  - name: StockadeErrorBudgetBurnsFast fires
    interval: 15s
    input_series:
      - {series: "stockade_http_requests_total{instance=\"n1:8401\",operation=\"reserve\",status=\"201\",code=\"ok\"}", values: "0+90x300"}
      - {series: "stockade_http_requests_total{instance=\"n1:8401\",operation=\"reserve\",status=\"504\",code=\"outcome-unknown\"}", values: "0+10x300"}
    alert_rule_test:
      - alertname: StockadeErrorBudgetBurnsFast
        eval_time: 70m
        exp_alerts:
          - exp_labels: {"severity": "critical"}
            exp_annotations: {"summary": "The monthly error budget is burning fast", "description": "10% of storefront requests failed in the last hour, against an objective of 0.1%. At this rate, a month's error budget lasts about 2 days or less.", "runbook": "docs/runbooks/StockadeErrorBudgetBurnsFast.md"}
  - name: StockadeErrorBudgetBurnsFast is quiet
    interval: 15s
    input_series:
      - {series: "stockade_http_requests_total{instance=\"n1:8401\",operation=\"reserve\",status=\"201\",code=\"ok\"}", values: "0+990x300"}
      - {series: "stockade_http_requests_total{instance=\"n1:8401\",operation=\"reserve\",status=\"504\",code=\"outcome-unknown\"}", values: "0+1x300"}
    alert_rule_test:
      - alertname: StockadeErrorBudgetBurnsFast
        eval_time: 70m
        exp_alerts: []
  - name: StockadeErrorBudgetBurnsSlowly fires
    interval: 15s
    input_series:
      - {series: "stockade_http_requests_total{instance=\"n1:8401\",operation=\"reserve\",status=\"201\",code=\"ok\"}", values: "0+99x1600"}
      - {series: "stockade_http_requests_total{instance=\"n1:8401\",operation=\"reserve\",status=\"504\",code=\"outcome-unknown\"}", values: "0+1x1600"}
    alert_rule_test:
      - alertname: StockadeErrorBudgetBurnsSlowly
        eval_time: 370m
        exp_alerts:
          - exp_labels: {"severity": "warning"}
            exp_annotations: {"summary": "The monthly error budget is burning slowly", "description": "1% of storefront requests failed in the last 6 hours, against an objective of 0.1%. At this rate, a month's error budget lasts 5 days or less.", "runbook": "docs/runbooks/StockadeErrorBudgetBurnsSlowly.md"}
  - name: StockadeErrorBudgetBurnsSlowly is quiet
    interval: 15s
    input_series:
      - {series: "stockade_http_requests_total{instance=\"n1:8401\",operation=\"reserve\",status=\"201\",code=\"ok\"}", values: "0+9990x1600"}
      - {series: "stockade_http_requests_total{instance=\"n1:8401\",operation=\"reserve\",status=\"504\",code=\"outcome-unknown\"}", values: "0+1x1600"}
    alert_rule_test:
      - alertname: StockadeErrorBudgetBurnsSlowly
        eval_time: 370m
        exp_alerts: []
  - name: StockadeShedding fires
    interval: 15s
    input_series:
      - {series: "stockade_http_requests_total{instance=\"n1:8401\",operation=\"reserve\",status=\"201\",code=\"ok\"}", values: "0+50x40"}
      - {series: "stockade_http_requests_total{instance=\"n1:8401\",operation=\"reserve\",status=\"503\",code=\"overloaded\"}", values: "0+50x40"}
    alert_rule_test:
      - alertname: StockadeShedding
        eval_time: 5m
        exp_alerts:
          - exp_labels: {"severity": "warning"}
            exp_annotations: {"summary": "Requests are being rejected because of overload", "description": "50% of storefront requests were rejected with 503 overloaded in the last minute.", "runbook": "docs/runbooks/StockadeShedding.md"}
  - name: StockadeShedding is quiet
    interval: 15s
    input_series:
      - {series: "stockade_http_requests_total{instance=\"n1:8401\",operation=\"reserve\",status=\"201\",code=\"ok\"}", values: "0+990x40"}
      - {series: "stockade_http_requests_total{instance=\"n1:8401\",operation=\"reserve\",status=\"503\",code=\"overloaded\"}", values: "0+1x40"}
    alert_rule_test:
      - alertname: StockadeShedding
        eval_time: 5m
        exp_alerts: []
  - name: StockadeConnectionsWaiting fires
    interval: 15s
    input_series:
      - {series: "stockade_tls_handshake_wait_seconds_total{instance=\"n1:8401\",port=\"http\"}", values: "0+1500x40"}
    alert_rule_test:
      - alertname: StockadeConnectionsWaiting
        eval_time: 5m
        exp_alerts:
          - exp_labels: {"instance": "n1:8401", "port": "http", "severity": "warning"}
            exp_annotations: {"summary": "New connections are waiting for CPU time", "description": "On average, 100 connections to the http port of n1:8401 were waiting for their TLS handshakes in the last minute.", "runbook": "docs/runbooks/StockadeConnectionsWaiting.md"}
  - name: StockadeConnectionsWaiting is quiet
    interval: 15s
    input_series:
      - {series: "stockade_tls_handshake_wait_seconds_total{instance=\"n1:8401\",port=\"http\"}", values: "0+15x40"}
    alert_rule_test:
      - alertname: StockadeConnectionsWaiting
        eval_time: 5m
        exp_alerts: []
  - name: StockadeExpiryLag fires
    interval: 15s
    input_series:
      - {series: "stockade_shard_expiry_lag_seconds{instance=\"n1:8401\",shard=\"0\"}", values: "30x20"}
      - {series: "stockade_shard_ready{instance=\"n1:8401\",shard=\"0\"}", values: "1x20"}
    alert_rule_test:
      - alertname: StockadeExpiryLag
        eval_time: 4m
        exp_alerts:
          - exp_labels: {"shard": "0", "severity": "warning"}
            exp_annotations: {"summary": "Expired reservations are being released late", "description": "Shard 0 is 30s behind in expiring reservations. Their units cannot be sold until the shard catches up.", "runbook": "docs/runbooks/StockadeExpiryLag.md"}
  - name: StockadeExpiryLag is quiet
    interval: 15s
    input_series:
      - {series: "stockade_shard_expiry_lag_seconds{instance=\"n1:8401\",shard=\"0\"}", values: "30x20"}
      - {series: "stockade_shard_ready{instance=\"n1:8401\",shard=\"0\"}", values: "0x20"}
    alert_rule_test:
      - alertname: StockadeExpiryLag
        eval_time: 4m
        exp_alerts: []
  - name: StockadeSlowSync fires
    interval: 15s
    input_series:
      - {series: "stockade_log_write_seconds_bucket{instance=\"n1:8401\",shard=\"0\",le=\"0.01\"}", values: "0+0x60"}
      - {series: "stockade_log_write_seconds_bucket{instance=\"n1:8401\",shard=\"0\",le=\"0.1\"}", values: "0+0x60"}
      - {series: "stockade_log_write_seconds_bucket{instance=\"n1:8401\",shard=\"0\",le=\"1\"}", values: "0+100x60"}
      - {series: "stockade_log_write_seconds_bucket{instance=\"n1:8401\",shard=\"0\",le=\"+Inf\"}", values: "0+100x60"}
    alert_rule_test:
      - alertname: StockadeSlowSync
        eval_time: 12m
        exp_alerts:
          - exp_labels: {"instance": "n1:8401", "severity": "warning"}
            exp_annotations: {"summary": "Writes to a node's disk are slow", "description": "Writes with fsync on n1:8401 take about 991ms. Sales are slow if this node leads a shard or is needed for a quorum.", "runbook": "docs/runbooks/StockadeSlowSync.md"}
  - name: StockadeSlowSync is quiet
    interval: 15s
    input_series:
      - {series: "stockade_log_write_seconds_bucket{instance=\"n1:8401\",shard=\"0\",le=\"0.01\"}", values: "0+100x60"}
      - {series: "stockade_log_write_seconds_bucket{instance=\"n1:8401\",shard=\"0\",le=\"0.1\"}", values: "0+100x60"}
      - {series: "stockade_log_write_seconds_bucket{instance=\"n1:8401\",shard=\"0\",le=\"1\"}", values: "0+100x60"}
      - {series: "stockade_log_write_seconds_bucket{instance=\"n1:8401\",shard=\"0\",le=\"+Inf\"}", values: "0+100x60"}
    alert_rule_test:
      - alertname: StockadeSlowSync
        eval_time: 12m
        exp_alerts: []
  - name: A disk is slow without log writes, and recovers
    interval: 15s
    input_series:
      - {series: 'stockade_fsync_latency_seconds{instance="n1"}', values: "0.06x20 0.002x20"}
      - {series: 'stockade_fsync_latency_seconds{instance="n2"}', values: "0.02x41"}
    alert_rule_test:
      - {alertname: StockadeSlowSync, eval_time: 1m, exp_alerts: []}
      - alertname: StockadeSlowSync
        eval_time: 4m
        exp_alerts:
          - exp_labels: {instance: n1, severity: warning}
            exp_annotations: {"summary": "Writes to a node's disk are slow", "description": "Writes with fsync on n1 take about 60ms. Sales are slow if this node leads a shard or is needed for a quorum.", "runbook": "docs/runbooks/StockadeSlowSync.md"}
      - {alertname: StockadeSlowSync, eval_time: 6m, exp_alerts: []}
  - name: A round trip is too long for one active shard
    interval: 15s
    input_series:
      - {series: 'stockade_majority_round_trip_seconds{instance="n1"}', values: "0.015x20 0.08x20"}
      - {series: 'stockade_shard_idle{instance="n1",shard="0"}', values: "0x41"}
      - {series: 'stockade_shard_idle{instance="n1",shard="1"}', values: "1x41"}
    alert_rule_test:
      - {alertname: StockadeSlowNetwork, eval_time: 4m, exp_alerts: []}
      - alertname: StockadeSlowNetwork
        eval_time: 9m
        exp_alerts:
          - exp_labels: {instance: n1, severity: warning}
            exp_annotations: {"summary": "The network between nodes is slow or loses packets", "description": "A round trip from n1 to a majority of the nodes takes 80ms. Reservations and sold-out responses can be slow.", "runbook": "docs/runbooks/StockadeSlowNetwork.md"}
  - name: A round trip is too long for several active shards
    interval: 15s
    input_series:
      - {series: 'stockade_majority_round_trip_seconds{instance="n1"}', values: "0.015x20"}
      - {series: 'stockade_shard_idle{instance="n1",shard="0"}', values: "0x20"}
      - {series: 'stockade_shard_idle{instance="n1",shard="1"}', values: "0x20"}
    alert_rule_test:
      - alertname: StockadeSlowNetwork
        eval_time: 4m
        exp_alerts:
          - exp_labels: {instance: n1, severity: warning}
            exp_annotations: {"summary": "The network between nodes is slow or loses packets", "description": "A round trip from n1 to a majority of the nodes takes 15ms. Reservations and sold-out responses can be slow.", "runbook": "docs/runbooks/StockadeSlowNetwork.md"}
  - name: A round trip is too long, and the target has the label "node", as is common in Kubernetes
    interval: 15s
    input_series:
      - {series: 'stockade_majority_round_trip_seconds{instance="n1",node="worker-7"}', values: "0.08x20"}
    alert_rule_test:
      - alertname: StockadeSlowNetwork
        eval_time: 4m
        exp_alerts:
          - exp_labels: {instance: n1, node: worker-7, severity: warning}
            exp_annotations: {"summary": "The network between nodes is slow or loses packets", "description": "A round trip from n1 to a majority of the nodes takes 80ms. Reservations and sold-out responses can be slow.", "runbook": "docs/runbooks/StockadeSlowNetwork.md"}
  - name: A node's link is poor, so that some scrapes of that node fail
    interval: 15s
    input_series:
      - {series: 'stockade_node_poor_link{instance="n1",node="n1"}', values: "0x3 1 stale 1 stale 1 stale 1 stale 1 stale 1 stale 0x8"}
      - {series: 'stockade_node_poor_link{instance="n2",node="n1"}', values: "0x3 1x11 0x8"}
      - {series: 'stockade_node_poor_link{instance="n2",node="n2"}', values: "0x24"}
    alert_rule_test:
      - {alertname: StockadeSlowNetwork, eval_time: 2m, exp_alerts: []}
      - alertname: StockadeSlowNetwork
        eval_time: 3m30s
        exp_alerts:
          - exp_labels: {node: n1, severity: warning}
            exp_annotations: {"summary": "The network between nodes is slow or loses packets", "description": "The network link of node n1 loses packets or goes down repeatedly. Nodes with better links lead its shards. Reservations and sold-out responses can be slow.", "runbook": "docs/runbooks/StockadeSlowNetwork.md"}
      - {alertname: StockadeSlowNetwork, eval_time: 5m, exp_alerts: []}
  - name: A disk fills suddenly, and the node exits until space is freed
    interval: 15s
    input_series:
      - {series: 'stockade_data_free_bytes{instance="n2"}', values: "1000000000x7 0x7 stale"}
      - {series: 'stockade_node_fault{instance="n1",node="n2",kind="disk_full"}', values: "0x15 1x8 0x8"}
    alert_rule_test:
      - {alertname: StockadeDiskFull, eval_time: 1m, exp_alerts: []}
      - alertname: StockadeDiskFull
        eval_time: 3m
        exp_alerts:
          - exp_labels: {instance: n2, severity: critical}
            exp_annotations: {"summary": "A node's disk is full", "description": "The data disk of n2 is full. The node exits as soon as it needs more space.", "runbook": "docs/runbooks/StockadeDiskFull.md"}
      - alertname: StockadeDiskFull
        eval_time: 5m
        exp_alerts:
          - exp_labels: {node: n2, severity: critical}
            exp_annotations: {"summary": "A node's disk is full", "description": "Node n2 exited because its disk is full. Its data is intact. The node cannot run until you free up space.", "runbook": "docs/runbooks/StockadeDiskFull.md"}
      - {alertname: StockadeNodeDamaged, eval_time: 5m, exp_alerts: []}
      - {alertname: StockadeDiskFull, eval_time: 7m, exp_alerts: []}
  - name: Sales stay stopped across a failover, and resume while the old leader is cut off
    interval: 15s
    input_series:
      - {series: 'stockade_shard_sales_stopped{instance="n1",shard="0"}', values: "1x120"}
      - {series: 'stockade_shard_ready{instance="n1",shard="0"}', values: "1x30 0x89"}
      - {series: 'stockade_shard_sales_stopped{instance="n2",shard="0"}', values: "1x80 0x39"}
      - {series: 'stockade_shard_ready{instance="n2",shard="0"}', values: "0x32 1x87"}
    alert_rule_test:
      - {alertname: StockadeSalesStopped, eval_time: 14m, exp_alerts: []}
      - alertname: StockadeSalesStopped
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {"summary": "All sales have been stopped for 15 minutes", "description": "An operator stopped all sales and has not resumed them. Every new reservation is rejected.", "runbook": "docs/runbooks/StockadeSalesStopped.md"}
      - {alertname: StockadeSalesStopped, eval_time: 22m, exp_alerts: []}
  - name: StockadeDiskFilling fires
    interval: 15s
    input_series:
      - {series: "stockade_data_free_bytes{instance=\"n1:8401\"}", values: "5+0x20"}
      - {series: "stockade_data_size_bytes{instance=\"n1:8401\"}", values: "100+0x20"}
    alert_rule_test:
      - alertname: StockadeDiskFilling
        eval_time: 4m
        exp_alerts:
          - exp_labels: {"instance": "n1:8401", "severity": "warning"}
            exp_annotations: {"summary": "A node's disk is almost full", "description": "The data disk of n1:8401 has 5% free space. The node exits if the disk fills up.", "runbook": "docs/runbooks/StockadeDiskFilling.md"}
  - name: StockadeDiskFilling is quiet
    interval: 15s
    input_series:
      - {series: "stockade_data_free_bytes{instance=\"n1:8401\"}", values: "50+0x20"}
      - {series: "stockade_data_size_bytes{instance=\"n1:8401\"}", values: "100+0x20"}
    alert_rule_test:
      - alertname: StockadeDiskFilling
        eval_time: 4m
        exp_alerts: []
  - name: StockadeSalesHistoryShortened fires for an hour after a deletion for disk space, but not at the size limit
    interval: 1m
    input_series:
      - {series: 'stockade_sales_history_early_deletions_total{instance="n1:8401",reason="disk"}', values: "0 0 1x70"}
      - {series: 'stockade_sales_history_early_deletions_total{instance="n2:8401",reason="size"}', values: "0+1x72"}
    alert_rule_test:
      - alertname: StockadeSalesHistoryShortened
        eval_time: 5m
        exp_alerts:
          - exp_labels: {"instance": "n1:8401", "severity": "warning"}
            exp_annotations: {"summary": "Low disk space is shortening a node's sales history", "description": "n1:8401 has permanently deleted its oldest sales history or audit records to keep its disk from filling.", "runbook": "docs/runbooks/StockadeSalesHistoryShortened.md"}
      - alertname: StockadeSalesHistoryShortened
        eval_time: 70m
        exp_alerts: []
  - name: StockadeEventHistoryShortened fires after a deletion
    interval: 1m
    input_series:
      - {series: 'stockade_event_history_early_deletions_total{instance="n1:8401",reason="disk"}', values: "0 0 1x5"}
      - {series: 'stockade_event_history_paused{instance="n1:8401"}', values: "0x7"}
    alert_rule_test:
      - alertname: StockadeEventHistoryShortened
        eval_time: 5m
        exp_alerts:
          - exp_labels: {"instance": "n1:8401", "severity": "warning"}
            exp_annotations: {"summary": "Low disk space is shortening a node's event history", "description": "n1:8401 is giving up events to keep its disk from filling. Consumers have less time to recover from an outage.", "runbook": "docs/runbooks/StockadeEventHistoryShortened.md"}
  - name: StockadeEventHistoryShortened fires while the history is paused
    interval: 1m
    input_series:
      - {series: 'stockade_event_history_paused{instance="n1:8401"}', values: "1x7"}
    alert_rule_test:
      - alertname: StockadeEventHistoryShortened
        eval_time: 5m
        exp_alerts:
          - exp_labels: {"instance": "n1:8401", "severity": "warning"}
            exp_annotations: {"summary": "Low disk space is shortening a node's event history", "description": "n1:8401 is giving up events to keep its disk from filling. Consumers have less time to recover from an outage.", "runbook": "docs/runbooks/StockadeEventHistoryShortened.md"}
  - name: StockadeEventHistoryShortened is quiet at the size limit
    interval: 1m
    input_series:
      - {series: 'stockade_event_history_early_deletions_total{instance="n1:8401",reason="size"}', values: "0+1x7"}
      - {series: 'stockade_event_history_early_deletions_total{instance="n1:8401",reason="disk"}', values: "0x7"}
      - {series: 'stockade_event_history_paused{instance="n1:8401"}', values: "0x7"}
    alert_rule_test:
      - alertname: StockadeEventHistoryShortened
        eval_time: 5m
        exp_alerts: []
  - name: StockadeEventHistoryIncomplete fires after a failed write
    interval: 1m
    input_series:
      - {series: 'stockade_event_history_write_failures_total{instance="n1:8401"}', values: "0 0 1x5"}
    alert_rule_test:
      - alertname: StockadeEventHistoryIncomplete
        eval_time: 5m
        exp_alerts:
          - exp_labels: {"instance": "n1:8401", "severity": "warning"}
            exp_annotations: {"summary": "A node's event history is incomplete", "description": "n1:8401 has failed to store events, or cannot copy missing events from other replicas. Sales are not affected.", "runbook": "docs/runbooks/StockadeEventHistoryIncomplete.md"}
  - name: StockadeEventHistoryIncomplete fires for a lasting hole
    interval: 1m
    input_series:
      - {series: 'stockade_event_history_holes{instance="n1:8401"}', values: "1x20"}
      - {series: 'stockade_event_history_write_failures_total{instance="n1:8401"}', values: "0x20"}
    alert_rule_test:
      - alertname: StockadeEventHistoryIncomplete
        eval_time: 16m
        exp_alerts:
          - exp_labels: {"instance": "n1:8401", "severity": "warning"}
            exp_annotations: {"summary": "A node's event history is incomplete", "description": "n1:8401 has failed to store events, or cannot copy missing events from other replicas. Sales are not affected.", "runbook": "docs/runbooks/StockadeEventHistoryIncomplete.md"}
  - name: StockadeEventHistoryIncomplete is quiet for a filled or new hole
    interval: 1m
    input_series:
      - {series: 'stockade_event_history_holes{instance="n1:8401"}', values: "1x10 0x10"}
      - {series: 'stockade_event_history_holes{instance="n2:8401"}', values: "_x10 1x10"}
      - {series: 'stockade_event_history_write_failures_total{instance="n1:8401"}', values: "0x20"}
    alert_rule_test:
      - alertname: StockadeEventHistoryIncomplete
        eval_time: 16m
        exp_alerts: []
  - name: StockadeMemoryFilling fires
    interval: 15s
    input_series:
      - {series: "stockade_memory_used_ratio{instance=\"n1:8401\"}", values: "0.8x20"}
    alert_rule_test:
      - alertname: StockadeMemoryFilling
        eval_time: 4m
        exp_alerts:
          - exp_labels: {"instance": "n1:8401", "severity": "warning"}
            exp_annotations: {"summary": "A node is approaching its memory limit", "description": "n1:8401 is using 80% of the memory that is available for its data. At 100%, new reservations are rejected.", "runbook": "docs/runbooks/StockadeMemoryFilling.md"}
  - name: StockadeMemoryFilling is quiet
    interval: 15s
    input_series:
      - {series: "stockade_memory_used_ratio{instance=\"n1:8401\"}", values: "0.6x20"}
    alert_rule_test:
      - alertname: StockadeMemoryFilling
        eval_time: 4m
        exp_alerts: []
  - name: StockadeFollowerBehind fires
    interval: 15s
    input_series:
      - {series: "stockade_shard_follower_lag_entries{instance=\"n1:8401\",shard=\"4\",peer=\"n3\"}", values: "20000x20"}
    alert_rule_test:
      - alertname: StockadeFollowerBehind
        eval_time: 4m
        exp_alerts:
          - exp_labels: {"shard": "4", "peer": "n3", "severity": "warning"}
            exp_annotations: {"summary": "A replica is lagging behind its leader", "description": "The replica of shard 4 on n3 is 20000 log entries behind the leader. If another replica fails, writes stall until this one catches up.", "runbook": "docs/runbooks/StockadeFollowerBehind.md"}
  - name: StockadeFollowerBehind is quiet
    interval: 15s
    input_series:
      - {series: "stockade_shard_follower_lag_entries{instance=\"n1:8401\",shard=\"4\",peer=\"n3\"}", values: "50x20"}
    alert_rule_test:
      - alertname: StockadeFollowerBehind
        eval_time: 4m
        exp_alerts: []
  - name: StockadeSnapshotOld fires
    interval: 15s
    input_series:
      - {series: "stockade_snapshot_timestamp_seconds{instance=\"n1:8401\",shard=\"0\"}", values: "60x480"}
      - {series: "stockade_shard_commit_index{instance=\"n1:8401\",shard=\"0\"}", values: "0+1000x480"}
    alert_rule_test:
      - alertname: StockadeSnapshotOld
        eval_time: 90m
        exp_alerts:
          - exp_labels: {"instance": "n1:8401", "shard": "0", "severity": "warning"}
            exp_annotations: {"summary": "A busy replica has not written a snapshot for an hour", "description": "n1:8401 has not written a snapshot of shard 0 for 1h 29m 0s. The shard's log keeps growing, which slows down the next restart.", "runbook": "docs/runbooks/StockadeSnapshotOld.md"}
  - name: StockadeSnapshotOld is quiet
    interval: 15s
    input_series:
      - {series: "stockade_snapshot_timestamp_seconds{instance=\"n1:8401\",shard=\"0\"}", values: "60x480"}
      - {series: "stockade_shard_commit_index{instance=\"n1:8401\",shard=\"0\"}", values: "5x480"}
    alert_rule_test:
      - alertname: StockadeSnapshotOld
        eval_time: 90m
        exp_alerts: []
  - name: StockadeBackupOld
    interval: 15m
    input_series:
      - {series: "stockade_backup_timestamp_seconds{instance=\"n1\",cluster=\"old\"}", values: "60x100"}
      - {series: "stockade_backup_timestamp_seconds{instance=\"n2\",cluster=\"old\"}", values: "0x100"}
      - {series: "stockade_backup_timestamp_seconds{instance=\"n1\",cluster=\"never\"}", values: "0x100"}
      - {series: "stockade_backup_timestamp_seconds{instance=\"n1\",cluster=\"new\"}", values: "_x6 0x100"}
      - {series: "stockade_backup_timestamp_seconds{instance=\"n1\",cluster=\"lost its node an hour ago\"}", values: "9000x11 stale"}
      - {series: "stockade_backup_timestamp_seconds{instance=\"n2\",cluster=\"lost its node an hour ago\"}", values: "0x100"}
    alert_rule_test:
      - {alertname: StockadeBackupOld, eval_time: 3h, exp_alerts: []}
      - alertname: StockadeBackupOld
        eval_time: 4h
        exp_alerts:
          - exp_labels: {"cluster": "old", "severity": "warning"}
            exp_annotations: {"summary": "No backup has been created for three hours", "description": "The last backup was created 3h 59m 0s ago. Changes that are not in a backup cannot be recovered if all disks are lost.", "runbook": "docs/runbooks/StockadeBackupOld.md"}
          - exp_labels: {"cluster": "never", "severity": "warning"}
            exp_annotations: {"summary": "No backup has been created for three hours", "description": "The last backup was created 4h 0m 0s ago. Changes that are not in a backup cannot be recovered if all disks are lost.", "runbook": "docs/runbooks/StockadeBackupOld.md"}
  - name: StockadeEventsLost fires for a gap before the first scrape, and outlasts a restart
    interval: 1m
    input_series:
      - {series: "stockade_sink_last_gap_timestamp_seconds{instance=\"db:9100\"}", values: "_x4 290x2 0x90"}
      - {series: "stockade_sink_last_gap_timestamp_seconds{instance=\"hook:9100\"}", values: "0x90"}
    alert_rule_test:
      - {alertname: StockadeEventsLost, eval_time: 2m, exp_alerts: []}
      - alertname: StockadeEventsLost
        eval_time: 30m
        exp_alerts:
          - exp_labels: {"instance": "db:9100", "severity": "critical"}
            exp_annotations: {"summary": "An exporter has missed events", "description": "The event exporter at db:9100 skipped events that the cluster no longer retains. Its destination may lack paid orders.", "runbook": "docs/runbooks/StockadeEventsLost.md"}
      - {alertname: StockadeEventsLost, eval_time: 66m, exp_alerts: []}
  - name: StockadeEventsExpiring
    interval: 1m
    input_series:
      - {series: "stockade_event_history_age_seconds{cluster=\"a\",instance=\"n1:8401\",shard=\"0\"}", values: "7200x10"}
      - {series: "stockade_event_history_age_seconds{cluster=\"a\",instance=\"n1:8401\",shard=\"1\"}", values: "0x10"}
      - {series: "stockade_event_history_age_seconds{cluster=\"b\",instance=\"m1:8401\",shard=\"0\"}", values: "604800x10"}
      - {series: "stockade_sink_behind_seconds{cluster=\"a\",instance=\"db:9100\"}", values: "3600x10"}
      - {series: "stockade_sink_behind_seconds{cluster=\"a\",instance=\"hook:9100\"}", values: "3500x10"}
      - {series: "stockade_sink_behind_seconds{cluster=\"b\",instance=\"file:9100\"}", values: "3600x10"}
      - {series: "stockade_sink_behind_seconds{instance=\"unlabeled:9100\"}", values: "3600x10"}
    alert_rule_test:
      - {alertname: StockadeEventsExpiring, eval_time: 4m, exp_alerts: []}
      - alertname: StockadeEventsExpiring
        eval_time: 6m
        exp_alerts:
          - exp_labels: {"cluster": "a", "instance": "db:9100", "severity": "critical"}
            exp_annotations: {"summary": "Undelivered events may expire", "description": "The event exporter at db:9100 is 1h 0m 0s behind, which is at least half of the retained history.", "runbook": "docs/runbooks/StockadeEventsExpiring.md"}
          - exp_labels: {"instance": "unlabeled:9100", "severity": "critical"}
            exp_annotations: {"summary": "Undelivered events may expire", "description": "The event exporter at unlabeled:9100 is 1h 0m 0s behind, which is at least half of the retained history.", "runbook": "docs/runbooks/StockadeEventsExpiring.md"}
  - name: StockadeEventsAbandoned fires until the resend
    interval: 1m
    input_series:
      - {series: 'stockade_sink_refused_file_bytes{instance="hook:9100"}', values: "0x3 400x120 0x5"}
    alert_rule_test:
      - {alertname: StockadeEventsAbandoned, eval_time: 2m, exp_alerts: []}
      - alertname: StockadeEventsAbandoned
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: critical, instance: "hook:9100"}
            exp_annotations: {"summary": "An exporter has abandoned webhook events", "description": "The event exporter at hook:9100 has stopped retrying events that its webhook kept rejecting. The shop may lack paid orders until you resend them.", "runbook": "docs/runbooks/StockadeEventsAbandoned.md"}
      - {alertname: StockadeEventsAbandoned, eval_time: 2h7m, exp_alerts: []}
  - name: StockadeEventsBehind fires
    interval: 15s
    input_series:
      - {series: "stockade_sink_behind_seconds{instance=\"db:9100\"}", values: "0x3 15+15x20"}
    alert_rule_test:
      - alertname: StockadeEventsBehind
        eval_time: 4m
        exp_alerts:
          - exp_labels: {"instance": "db:9100", "severity": "warning"}
            exp_annotations: {"summary": "Event delivery is delayed", "description": "The event exporter at db:9100 has been behind for 3m 15s. Downstream systems are out of date.", "runbook": "docs/runbooks/StockadeEventsBehind.md"}
  - name: StockadeEventsBehind is quiet
    interval: 15s
    input_series:
      - {series: "stockade_sink_behind_seconds{instance=\"db:9100\"}", values: "0 15 30 45 0x20"}
    alert_rule_test:
      - alertname: StockadeEventsBehind
        eval_time: 4m
        exp_alerts: []
  - name: StockadeExporterDown
    interval: 1m
    input_series:
      - {series: 'up{job="stockade-exporter",cluster="shop",instance="healthy"}', values: "1x10"}
      - {series: 'stockade_sink_behind_seconds{cluster="shop",instance="healthy"}', values: "0x10"}
      - {series: 'up{job="stockade-exporter",cluster="shop",instance="down"}', values: "1x3 0x6"}
      - {series: 'up{job="stockade-exporter",cluster="shop",instance="absent"}', values: "1x3 stale"}
      - {series: 'stockade_sink_behind_seconds{cluster="shop",instance="absent"}', values: "0x3 stale"}
    alert_rule_test:
      - {alertname: StockadeExporterDown, eval_time: 5m, exp_alerts: []}
      - alertname: StockadeExporterDown
        eval_time: 8m
        exp_alerts:
          - exp_labels: {"cluster": "shop", "instance": "down", "severity": "warning"}
            exp_annotations: {"summary": "An event exporter is down or absent", "description": "Prometheus has had no metrics from the event exporter at down for 2 minutes. Its destination may be receiving no events.", "runbook": "docs/runbooks/StockadeExporterDown.md"}
          - exp_labels: {"cluster": "shop", "instance": "absent", "severity": "warning"}
            exp_annotations: {"summary": "An event exporter is down or absent", "description": "Prometheus has had no metrics from the event exporter at absent for 2 minutes. Its destination may be receiving no events.", "runbook": "docs/runbooks/StockadeExporterDown.md"}
  - name: StockadeCertificateEnds
    interval: 1m
    input_series:
      - {series: "stockade_certificate_end_timestamp_seconds{instance=\"n1:8401\"}", values: "1210200x30"}
      - {series: "stockade_certificate_end_timestamp_seconds{instance=\"n2:8401\"}", values: "0x30"}
    alert_rule_test:
      - {alertname: StockadeCertificateEnds, eval_time: 9m, exp_alerts: []}
      - alertname: StockadeCertificateEnds
        eval_time: 20m
        exp_alerts:
          - exp_labels: {"instance": "n1:8401", "severity": "warning"}
            exp_annotations: {"summary": "A TLS certificate is expiring or has expired", "description": "A certificate used by n1:8401 expires in 13d 23h 50m 0s. After that, new TLS connections will fail.", "runbook": "docs/runbooks/StockadeCertificateEnds.md"}
  - name: StockadeTokenExpires
    interval: 1m
    input_series:
      - {series: "stockade_token_expiry_timestamp_seconds{instance=\"n1\",cluster=\"c\",token=\"shop\"}", values: "1210200x20 600x10"}
      - {series: "stockade_token_expiry_timestamp_seconds{instance=\"n2\",cluster=\"c\",token=\"shop\"}", values: "1210200x20 600x10"}
      - {series: "stockade_token_expiry_timestamp_seconds{instance=\"n1\",cluster=\"c\",token=\"renewed\"}", values: "600x30"}
      - {series: "stockade_token_expiry_timestamp_seconds{instance=\"n2\",cluster=\"c\",token=\"renewed\"}", values: "9000000x30"}
    alert_rule_test:
      - {alertname: StockadeTokenExpires, eval_time: 9m, exp_alerts: []}
      - alertname: StockadeTokenExpires
        eval_time: 20m
        exp_alerts:
          - exp_labels: {"cluster": "c", "token": "shop", "severity": "warning"}
            exp_annotations: {"summary": "An API token is expiring or has expired", "description": "The API token shop expires in 13d 23h 50m 0s. After that, its requests will return 401.", "runbook": "docs/runbooks/StockadeTokenExpires.md"}
      - alertname: StockadeTokenExpires
        eval_time: 30m
        exp_alerts:
          - exp_labels: {"cluster": "c", "token": "shop", "severity": "warning"}
            exp_annotations: {"summary": "An API token is expiring or has expired", "description": "The API token shop has expired. Its requests return 401.", "runbook": "docs/runbooks/StockadeTokenExpires.md"}
  - name: StockadeClockSkew fires
    interval: 15s
    input_series:
      - {series: "stockade_peer_clock_offset_seconds{instance=\"n1:8401\",peer=\"n2\"}", values: "-2x20"}
    alert_rule_test:
      - alertname: StockadeClockSkew
        eval_time: 4m
        exp_alerts:
          - exp_labels: {"instance": "n1:8401", "peer": "n2", "severity": "warning"}
            exp_annotations: {"summary": "Node clocks are out of sync", "description": "The clocks of n1:8401 and n2 differ by 2s.", "runbook": "docs/runbooks/StockadeClockSkew.md"}
  - name: StockadeClockSkew is quiet
    interval: 15s
    input_series:
      - {series: "stockade_peer_clock_offset_seconds{instance=\"n1:8401\",peer=\"n2\"}", values: "0.01x20"}
    alert_rule_test:
      - alertname: StockadeClockSkew
        eval_time: 4m
        exp_alerts: []
  - name: StockadeDown fires
    interval: 15s
    input_series:
      - {series: "up{instance=\"n1:8401\",job=\"stockade\"}", values: "1x8 0x12"}
    alert_rule_test:
      - alertname: StockadeDown
        eval_time: 4m
        exp_alerts:
          - exp_labels: {"instance": "n1:8401", "job": "stockade", "severity": "warning"}
            exp_annotations: {"summary": "A node or router is down or not responding", "description": "Prometheus has been unable to scrape n1:8401 for at least 1 minute.", "runbook": "docs/runbooks/StockadeDown.md"}
  - name: StockadeDown is quiet
    interval: 15s
    input_series:
      - {series: "up{instance=\"n1:8401\",job=\"stockade\"}", values: "1x12 0x2 1x20"}
    alert_rule_test:
      - alertname: StockadeDown
        eval_time: 4m
        exp_alerts: []
  - name: StockadePanic fires
    interval: 15s
    input_series:
      - {series: "stockade_http_panics_total{instance=\"n1:8401\"}", values: "0x20 1x40"}
    alert_rule_test:
      - alertname: StockadePanic
        eval_time: 8m
        exp_alerts:
          - exp_labels: {"instance": "n1:8401", "severity": "warning"}
            exp_annotations: {"summary": "A request handler panicked", "description": "A request handler on n1:8401 panicked in the last hour, and the request failed with 500. The log contains the stack trace.", "runbook": "docs/runbooks/StockadePanic.md"}
  - name: StockadePanic is quiet
    interval: 15s
    input_series:
      - {series: "stockade_http_panics_total{instance=\"n1:8401\"}", values: "0x60"}
    alert_rule_test:
      - alertname: StockadePanic
        eval_time: 8m
        exp_alerts: []
  - name: Two clusters, of which one is well
    interval: 15s
    input_series:
      - {series: "stockade_shard_ready{cluster=\"prod\",instance=\"p1\",shard=\"2\"}", values: "0x800"}
      - {series: "stockade_shard_ready{cluster=\"staging\",instance=\"s1\",shard=\"2\"}", values: "1x800"}
      - {series: "stockade_http_requests_total{cluster=\"prod\",instance=\"p1\",operation=\"reserve\",status=\"503\",code=\"shard-unavailable\"}", values: "0+15x800"}
      - {series: "stockade_http_requests_total{cluster=\"staging\",instance=\"s1\",operation=\"reserve\",status=\"201\",code=\"ok\"}", values: "0+1000x800"}
    alert_rule_test:
      - alertname: StockadeShardWithoutLeader
        eval_time: 5m
        exp_alerts:
          - exp_labels: {"cluster": "prod", "shard": "2", "severity": "critical"}
            exp_annotations: {"summary": "A shard has no leader or is unreachable", "description": "Shard 2 has had no reachable leader for 10 seconds. Its stock cannot be sold, and requests that need this shard fail with 503. Any other active shard may keep selling.", "runbook": "docs/runbooks/StockadeShardWithoutLeader.md"}
      - alertname: StockadeErrorsNow
        eval_time: 5m
        exp_alerts:
          - exp_labels: {"cluster": "prod", "severity": "critical"}
            exp_annotations: {"summary": "More than 5% of storefront requests are failing", "description": "100% of storefront requests failed with a server error in the last minute.", "runbook": "docs/runbooks/StockadeErrorsNow.md"}
  - name: All nodes are down
    interval: 15s
    input_series:
      - {series: "stockade_shard_ready{cluster=\"prod\",instance=\"p1\",shard=\"2\"}", values: "1x12 stale"}
      - {series: "stockade_shard_ready{cluster=\"made anew\",instance=\"s1\",shard=\"2\"}", values: "1x12 stale"}
      - {series: "stockade_shard_ready{cluster=\"staging\",instance=\"s1\",shard=\"2\"}", values: "_x13 1x800"}
      - {series: "up{instance=\"p1\"}", values: "1x12 0x800"}
    alert_rule_test:
      - alertname: StockadeShardWithoutLeader
        eval_time: 2h
        exp_alerts:
          - exp_labels: {"cluster": "prod", "severity": "critical"}
            exp_annotations: {"summary": "A shard has no leader or is unreachable", "description": "Prometheus cannot scrape any node of the cluster. Either the whole cluster is down, or Prometheus has lost access to it.", "runbook": "docs/runbooks/StockadeShardWithoutLeader.md"}
  - name: A node without replicas does not count as a router
    interval: 15s
    input_series:
      - {series: 'stockade_shard_ready{instance="n1",shard="2"}', values: "1x20"}
      - {series: 'stockade_shard_reachable{instance="n1",shard="2"}', values: "1x20"}
      - {series: 'stockade_data_size_bytes{instance="n4"}', values: "100x20"}
      - {series: 'stockade_shard_reachable{instance="n4",shard="2"}', values: "1x20"}
      - {series: 'stockade_shard_reachable{instance="r1",shard="2"}', values: "0x20"}
    alert_rule_test:
      - alertname: StockadeShardWithoutLeader
        eval_time: 4m
        exp_alerts:
          - exp_labels: {"shard": "2", "severity": "critical"}
            exp_annotations: {"summary": "A shard has no leader or is unreachable", "description": "Shard 2 has had no reachable leader for 10 seconds. Its stock cannot be sold, and requests that need this shard fail with 503. Any other active shard may keep selling.", "runbook": "docs/runbooks/StockadeShardWithoutLeader.md"}
  - name: All replicas of an active and an inactive shard are down, and there is no router
    interval: 15s
    input_series:
      - {series: 'stockade_shard_ready{instance="n1",shard="0"}', values: "1x20"}
      - {series: 'stockade_shard_reachable{instance="n1",shard="0"}', values: "1x20"}
      - {series: 'stockade_shard_reachable{instance="n1",shard="2"}', values: "0x20"}
      - {series: 'stockade_shard_reachable{instance="n1",shard="3"}', values: "0x20"}
      - {series: 'stockade_shard_idle{instance="n1",shard="3"}', values: "1x20"}
    alert_rule_test:
      - alertname: StockadeShardWithoutLeader
        eval_time: 4m
        exp_alerts:
          - exp_labels: {"shard": "2", "severity": "critical"}
            exp_annotations: {"summary": "A shard has no leader or is unreachable", "description": "Shard 2 has had no reachable leader for 10 seconds. Its stock cannot be sold, and requests that need this shard fail with 503. Any other active shard may keep selling.", "runbook": "docs/runbooks/StockadeShardWithoutLeader.md"}
  - name: No router reaches the nodes
    interval: 15s
    input_series:
      - {series: "stockade_shard_ready{instance=\"n1\",shard=\"2\"}", values: "1x20"}
      - {series: "stockade_shard_reachable{instance=\"n1\",shard=\"2\"}", values: "1x20"}
      - {series: "stockade_shard_reachable{instance=\"r1\",shard=\"2\"}", values: "0x20"}
    alert_rule_test:
      - alertname: StockadeShardWithoutLeader
        eval_time: 4m
        exp_alerts:
          - exp_labels: {"shard": "2", "severity": "critical"}
            exp_annotations: {"summary": "A shard has no leader or is unreachable", "description": "Shard 2 has had no reachable leader for 10 seconds. Its stock cannot be sold, and requests that need this shard fail with 503. Any other active shard may keep selling.", "runbook": "docs/runbooks/StockadeShardWithoutLeader.md"}
      - alertname: StockadeCutOff
        eval_time: 4m
        exp_alerts:
          - exp_labels: {"instance": "r1", "severity": "warning"}
            exp_annotations: {"summary": "A node or router cannot reach a shard leader", "description": "r1 is running but cannot reach the leader of 1 of the active shards.", "runbook": "docs/runbooks/StockadeCutOff.md"}
  - name: Probes and scrapes, while a node starts slowly in a quiet night
    interval: 15s
    input_series:
      - {series: "stockade_http_requests_total{instance=\"n1\",operation=\"readyz\",status=\"503\",code=\"not-ready\"}", values: "0+7x300"}
      - {series: "stockade_http_requests_total{instance=\"n1\",operation=\"reserve\",status=\"201\",code=\"ok\"}", values: "0+1x300"}
      - {series: "stockade_http_requests_total{instance=\"n1\",operation=\"reserve\",status=\"504\",code=\"outcome-unknown\"}", values: "0x260 1x40"}
    alert_rule_test:
      - {alertname: StockadeErrorsNow, eval_time: 66m, exp_alerts: []}
      - {alertname: StockadeErrorBudgetBurnsFast, eval_time: 66m, exp_alerts: []}
  - name: A shard without a leader cuts nobody off
    interval: 15s
    input_series:
      - {series: "stockade_shard_ready{instance=\"n1\",shard=\"2\"}", values: "0x20"}
      - {series: "stockade_shard_reachable{instance=\"n1\",shard=\"2\"}", values: "0x20"}
    alert_rule_test:
      - {alertname: StockadeCutOff, eval_time: 4m, exp_alerts: []}
  - name: StockadeNoneMayFail fires
    interval: 15s
    input_series:
      - {series: "stockade_failure_tolerance{cluster=\"prod\",instance=\"n1\"}", values: "0x40"}
      - {series: "stockade_failure_tolerance{cluster=\"staging\",instance=\"n1\"}", values: "1x40"}
    alert_rule_test:
      - alertname: StockadeNoneMayFail
        eval_time: 8m
        exp_alerts:
          - exp_labels: {"cluster": "prod", "severity": "warning"}
            exp_annotations: {"summary": "The cluster cannot tolerate another node failure", "description": "The cluster has had no failure tolerance for 5 minutes. One more node failure could make a shard unavailable.", "runbook": "docs/runbooks/StockadeNoneMayFail.md"}
  - name: StockadeNoneMayFail fires for a cut between two nodes
    interval: 15s
    input_series:
      - {series: "stockade_failure_tolerance{instance=\"n1\"}", values: "0x40"}
      - {series: "stockade_shard_reachable{instance=\"n1\",shard=\"0\"}", values: "1x40"}
      - {series: "stockade_shard_reachable{instance=\"n1\",shard=\"1\"}", values: "0x40"}
      - {series: "stockade_shard_idle{instance=\"n1\",shard=\"1\"}", values: "1x40"}
      - {series: "stockade_failure_tolerance{instance=\"n3\"}", values: "1x40"}
    alert_rule_test:
      - alertname: StockadeNoneMayFail
        eval_time: 8m
        exp_alerts:
          - exp_labels: {"severity": "warning"}
            exp_annotations: {"summary": "The cluster cannot tolerate another node failure", "description": "The cluster has had no failure tolerance for 5 minutes. One more node failure could make a shard unavailable.", "runbook": "docs/runbooks/StockadeNoneMayFail.md"}
  - name: StockadeNoneMayFail is quiet
    interval: 15s
    input_series:
      - {series: "stockade_shard_reachable{instance=\"cut off\",shard=\"0\"}", values: "1x10 0x40"}
      - {series: "stockade_failure_tolerance{instance=\"n1\"}", values: "1x10 0x12 1x20"}
      - {series: "stockade_failure_tolerance{instance=\"cut off\"}", values: "1x10 0x40"}
    alert_rule_test:
      - {alertname: StockadeNoneMayFail, eval_time: 5m, exp_alerts: []}
      - {alertname: StockadeNoneMayFail, eval_time: 10m, exp_alerts: []}
  - name: StockadeRestarts fires
    interval: 15s
    input_series:
      - {series: "process_start_time_seconds{instance=\"n1\",job=\"stockade\"}", values: "1 2 _ 3 _ _ 4 _ 5x20"}
    alert_rule_test:
      - alertname: StockadeRestarts
        eval_time: 5m
        exp_alerts:
          - exp_labels: {"instance": "n1", "job": "stockade", "severity": "warning"}
            exp_annotations: {"summary": "A Stockade process is restarting repeatedly", "description": "n1 has restarted 4 times in the last 30 minutes.", "runbook": "docs/runbooks/StockadeRestarts.md"}
  - name: StockadeRestarts is quiet
    interval: 15s
    input_series:
      - {series: "process_start_time_seconds{instance=\"n1\",job=\"stockade\"}", values: "1x10 _ 200x40"}
    alert_rule_test:
      - {alertname: StockadeRestarts, eval_time: 8m, exp_alerts: []}
  - name: Nothing has ever failed
    interval: 15s
    input_series:
      - {series: "stockade_http_requests_total{cluster=\"prod\",operation=\"reserve\",status=\"201\",code=\"ok\"}", values: "0+100x40"}
    promql_expr_test:
      - {expr: "stockade:request_error_ratio:rate5m", eval_time: 8m, exp_samples: [{labels: "stockade:request_error_ratio:rate5m{cluster=\"prod\"}", value: 0}]}
      - {expr: "stockade:request_shed_ratio:rate1m", eval_time: 8m, exp_samples: [{labels: "stockade:request_shed_ratio:rate1m{cluster=\"prod\"}", value: 0}]}
  - name: StockadeMeasurementFailed names each failed measurement, and ignores a router without a memory limit
    interval: 1m
    input_series:
      - {series: 'stockade_data_size_bytes{instance="n1"}', values: "100 100 100 NaN NaN NaN"}
      - {series: 'stockade_data_size_bytes{instance="n2"}', values: "100x5"}
      - {series: 'stockade_failure_tolerance{instance="n1"}', values: "1 1 1 NaN NaN NaN"}
      - {series: 'stockade_failure_tolerance{instance="n2"}', values: "1 NaN 1 1 1 1"}
      - {series: 'stockade_sink_refused_file_bytes{instance="e1"}', values: "0 0 0 NaN NaN NaN"}
      - {series: 'stockade_shard_time_lag_seconds{instance="n1",shard="0"}', values: "0 0 0 NaN NaN NaN"}
      - {series: 'stockade_shard_time_lag_seconds{instance="n1",shard="1"}', values: "0 0 0 NaN NaN NaN"}
      - {series: 'stockade_memory_used_ratio{instance="n2"}', values: "0x5"}
      - {series: 'go_gc_gomemlimit_bytes{instance="n2"}', values: "4e9x2 9.2e18x2"}
      - {series: 'go_gc_gomemlimit_bytes{instance="r1"}', values: "9.2e18x5"}
    alert_rule_test:
      - {alertname: StockadeMeasurementFailed, eval_time: 3m, exp_alerts: []}
      - alertname: StockadeMeasurementFailed
        eval_time: 5m
        exp_alerts:
          - exp_labels: {instance: n1, measurement: disk space, severity: warning}
            exp_annotations: {"summary": "A measurement that other alerts need is failing", "description": "n1 has been unable to determine the disk space for 2 minutes. The alerts that depend on this measurement cannot fire.", "runbook": "docs/runbooks/StockadeMeasurementFailed.md"}
          - exp_labels: {instance: n1, measurement: cluster status, severity: warning}
            exp_annotations: {"summary": "A measurement that other alerts need is failing", "description": "n1 has been unable to determine the cluster status for 2 minutes. The alerts that depend on this measurement cannot fire.", "runbook": "docs/runbooks/StockadeMeasurementFailed.md"}
          - exp_labels: {instance: e1, measurement: abandoned events, severity: warning}
            exp_annotations: {"summary": "A measurement that other alerts need is failing", "description": "e1 has been unable to determine the abandoned events for 2 minutes. The alerts that depend on this measurement cannot fire.", "runbook": "docs/runbooks/StockadeMeasurementFailed.md"}
          - exp_labels: {instance: n2, measurement: memory limit, severity: warning}
            exp_annotations: {"summary": "A measurement that other alerts need is failing", "description": "n2 has been unable to determine the memory limit for 2 minutes. The alerts that depend on this measurement cannot fire.", "runbook": "docs/runbooks/StockadeMeasurementFailed.md"}
          - exp_labels: {instance: n1, measurement: lag of shard time, severity: warning}
            exp_annotations: {"summary": "A measurement that other alerts need is failing", "description": "n1 has been unable to determine the lag of shard time for 2 minutes. The alerts that depend on this measurement cannot fire.", "runbook": "docs/runbooks/StockadeMeasurementFailed.md"}
  - name: StockadeDataFilesLost fires at once, and once for each node
    interval: 1m
    input_series:
      - {series: 'stockade_node_data_files_lost{instance="a",node="n1"}', values: "0 0 1"}
      - {series: 'stockade_node_data_files_lost{instance="b",node="n1"}', values: "0 0 1"}
      - {series: 'stockade_node_data_files_lost{instance="b",node="n2"}', values: "0 0 0"}
    alert_rule_test:
      - {alertname: StockadeDataFilesLost, eval_time: 1m, exp_alerts: []}
      - alertname: StockadeDataFilesLost
        eval_time: 2m
        exp_alerts:
          - exp_labels: {node: n1, severity: critical}
            exp_annotations: {"summary": "Data files of a node were removed or replaced", "description": "Data files of node n1 were removed or replaced, and its memory may hold the last copy of some orders. Take a backup before you stop or restart any node.", "runbook": "docs/runbooks/StockadeDataFilesLost.md"}
  - name: StockadeShardTimeLags continues through a change of leader, and ignores a small lag
    interval: 1m
    input_series:
      - {series: 'stockade_shard_time_lag_seconds{instance="a",shard="0"}', values: "90 90 90 stale"}
      - {series: 'stockade_shard_time_lag_seconds{instance="b",shard="0"}', values: "_ _ _ 90 90 90 0"}
      - {series: 'stockade_shard_time_lag_seconds{instance="b",shard="1"}', values: "10x6"}
    alert_rule_test:
      - {alertname: StockadeShardTimeLags, eval_time: 4m, exp_alerts: []}
      - alertname: StockadeShardTimeLags
        eval_time: 5m
        exp_alerts:
          - exp_labels: {shard: "0", severity: warning}
            exp_annotations: {"summary": "Shard time is behind the clocks", "description": "The time of shard 0 is 1m 30s behind the nodes' clocks, so sales open and end late. Preview the remedy with stockade cluster advance-time --dry-run.", "runbook": "docs/runbooks/StockadeShardTimeLags.md"}
      - {alertname: StockadeShardTimeLags, eval_time: 6m, exp_alerts: []}
  - name: StockadeCannotConnect names both nodes, and ignores a brief failure
    interval: 1m
    input_series:
      - {series: 'stockade_peer_undialable{instance="a",peer="n2"}', values: "0 1 1"}
      - {series: 'stockade_peer_undialable{instance="a",peer="n3"}', values: "0 1 0"}
    alert_rule_test:
      - {alertname: StockadeCannotConnect, eval_time: 1m, exp_alerts: []}
      - alertname: StockadeCannotConnect
        eval_time: 2m
        exp_alerts:
          - exp_labels: {instance: a, peer: n2, severity: warning}
            exp_annotations: {"summary": "A node cannot open connections to another node", "description": "a accepts connections from node n2, but cannot open any to it. Check the firewall, DNS and the certificates.", "runbook": "docs/runbooks/StockadeCannotConnect.md"}
