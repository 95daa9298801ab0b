// This module validates the dashboards against Grafana's schema. It is separate so that Stockade does not depend on
// Grafana's SDK.
module stockade/deploy/grafana/schema

go 1.27.0

require github.com/grafana/grafana-foundation-sdk/go v0.0.22
