// Package stockade embeds the files of the manual for internal/manual. It is at the top of the repository, because
// a package can embed only files below its own directory.
//
// Stockade is a cluster that keeps stock levels in memory, replicates them with Raft, and serves reservations at
// flash-sale rates without overselling. The program is cmd/stockade. These are the main packages, from the core
// outward:
//   - allocator: the deterministic state machine for stock and reservations.
//   - raftfsm: the connection between that state machine and Raft's log and snapshots.
//   - shard: a node and its replicas.
//   - shard/shardrpc: the requests that nodes and routers send to shards.
//   - router: the routing of each request to its shard.
//   - router/httpapi: the HTTP API.
//   - router/api: the JSON types of that API.
//
// The public Go packages are stockade/router/client and stockade/router/api.
package stockade

import "embed"

// ManualSources holds the directory docs, and the files that its pages link to, by their paths in the repository.
// It omits docs/contributing, because those pages are about the source code.
// Directories with a go.mod of their own, such as deploy/kubernetes, cannot be embedded.
//
//go:embed docs/*.md docs/console-light.png CHANGELOG.md SECURITY.md
//go:embed docs/evaluating docs/guides docs/operations docs/reference docs/runbooks docs/selling docs/staff
//go:embed bench/*.md tests/README.md tests/model/README.md router/OVERLOAD.md router/httpapi/openapi.json
//go:embed router/client/README.md router/client/php/README.md router/client/python/README.md router/client/typescript/README.md
//go:embed deploy/container/compose.yml deploy/haproxy/haproxy.cfg deploy/nginx/stockade.conf deploy/systemd/*.service deploy/systemd/*.timer
//go:embed deploy/prometheus/alerts.yml deploy/prometheus/prometheus.yml deploy/prometheus/rules.yml deploy/prometheus/targets
//go:embed deploy/grafana/dashboards deploy/grafana/provisioning
//go:embed examples/drop/README.md examples/drop/compare.go examples/drop/handover.go examples/drop/schema.sql
//go:embed examples/java/Stockade.java
//go:embed examples/shop/README.md examples/shop/*.py examples/shop/*.sql examples/shop/static/*.js
var ManualSources embed.FS
