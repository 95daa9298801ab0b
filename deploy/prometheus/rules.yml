# Recording rules that the alerts and dashboards use. Each rule is evaluated per cluster.
#
# - shop_requests is the rate of storefront requests, by error code. It excludes health checks and administrative
#   requests. A batch returns 200 even if some of its items fail, so its items count instead of the batch.
# - request_error_ratio is the fraction of those requests that failed with a server error (5xx), excluding overload.
# - request_shed_ratio is the fraction that was rejected because of overload.
#
# The ratios divide by at least one request per second, so that a single failure during low traffic does not trigger
# an alert.
groups:
  - name: stockade
    rules:
      - record: stockade:shop_requests:rate1m
        expr: sum by (cluster, code) (rate(stockade_http_requests_total{operation=~"reserve|cancel_key|join_waitlist|get_reservation|confirm|cancel|extend|change|exchange|return|ship|cancel_shipment|availability|availabilities|list_availability|admission|create_purchase_token|nodes|events"}[1m]) or rate(stockade_http_batch_items_total{operation=~"reserve_batch|actions_batch|turns_batch|tokens_batch"}[1m]))
      - record: stockade:request_error_ratio:rate1m
        expr: (sum by (cluster) (stockade:shop_requests:rate1m{code=~"deadline-exceeded|internal-error|memory-full|not-ready|outcome-unknown|shard-unavailable|stock-unreachable"}) or 0 * sum by (cluster) (stockade:shop_requests:rate1m)) / clamp_min(sum by (cluster) (stockade:shop_requests:rate1m), 1)
      - record: stockade:shop_requests:rate5m
        expr: sum by (cluster, code) (rate(stockade_http_requests_total{operation=~"reserve|cancel_key|join_waitlist|get_reservation|confirm|cancel|extend|change|exchange|return|ship|cancel_shipment|availability|availabilities|list_availability|admission|create_purchase_token|nodes|events"}[5m]) or rate(stockade_http_batch_items_total{operation=~"reserve_batch|actions_batch|turns_batch|tokens_batch"}[5m]))
      - record: stockade:request_error_ratio:rate5m
        expr: (sum by (cluster) (stockade:shop_requests:rate5m{code=~"deadline-exceeded|internal-error|memory-full|not-ready|outcome-unknown|shard-unavailable|stock-unreachable"}) or 0 * sum by (cluster) (stockade:shop_requests:rate5m)) / clamp_min(sum by (cluster) (stockade:shop_requests:rate5m), 1)
      - record: stockade:shop_requests:rate30m
        expr: sum by (cluster, code) (rate(stockade_http_requests_total{operation=~"reserve|cancel_key|join_waitlist|get_reservation|confirm|cancel|extend|change|exchange|return|ship|cancel_shipment|availability|availabilities|list_availability|admission|create_purchase_token|nodes|events"}[30m]) or rate(stockade_http_batch_items_total{operation=~"reserve_batch|actions_batch|turns_batch|tokens_batch"}[30m]))
      - record: stockade:request_error_ratio:rate30m
        expr: (sum by (cluster) (stockade:shop_requests:rate30m{code=~"deadline-exceeded|internal-error|memory-full|not-ready|outcome-unknown|shard-unavailable|stock-unreachable"}) or 0 * sum by (cluster) (stockade:shop_requests:rate30m)) / clamp_min(sum by (cluster) (stockade:shop_requests:rate30m), 1)
      - record: stockade:shop_requests:rate1h
        expr: sum by (cluster, code) (rate(stockade_http_requests_total{operation=~"reserve|cancel_key|join_waitlist|get_reservation|confirm|cancel|extend|change|exchange|return|ship|cancel_shipment|availability|availabilities|list_availability|admission|create_purchase_token|nodes|events"}[1h]) or rate(stockade_http_batch_items_total{operation=~"reserve_batch|actions_batch|turns_batch|tokens_batch"}[1h]))
      - record: stockade:request_error_ratio:rate1h
        expr: (sum by (cluster) (stockade:shop_requests:rate1h{code=~"deadline-exceeded|internal-error|memory-full|not-ready|outcome-unknown|shard-unavailable|stock-unreachable"}) or 0 * sum by (cluster) (stockade:shop_requests:rate1h)) / clamp_min(sum by (cluster) (stockade:shop_requests:rate1h), 1)
      - record: stockade:shop_requests:rate6h
        expr: sum by (cluster, code) (rate(stockade_http_requests_total{operation=~"reserve|cancel_key|join_waitlist|get_reservation|confirm|cancel|extend|change|exchange|return|ship|cancel_shipment|availability|availabilities|list_availability|admission|create_purchase_token|nodes|events"}[6h]) or rate(stockade_http_batch_items_total{operation=~"reserve_batch|actions_batch|turns_batch|tokens_batch"}[6h]))
      - record: stockade:request_error_ratio:rate6h
        expr: (sum by (cluster) (stockade:shop_requests:rate6h{code=~"deadline-exceeded|internal-error|memory-full|not-ready|outcome-unknown|shard-unavailable|stock-unreachable"}) or 0 * sum by (cluster) (stockade:shop_requests:rate6h)) / clamp_min(sum by (cluster) (stockade:shop_requests:rate6h), 1)
      - record: stockade:request_shed_ratio:rate1m
        expr: (sum by (cluster) (stockade:shop_requests:rate1m{code="overloaded"}) or 0 * sum by (cluster) (stockade:shop_requests:rate1m)) / clamp_min(sum by (cluster) (stockade:shop_requests:rate1m), 1)
