# Stockade's chores. `make help` lists them.

GO ?= go

# The linter is pinned in tools.mod, apart from go.mod so that its dependencies stay out of
# the product's.
LINT = $(GO) tool -modfile=tools.mod golangci-lint

# How long each fuzz target runs, and which benchmarks: change on the command line.
FUZZTIME ?= 30s

# How many random clusters the simulator of the protocol runs, and how many the one
# of whole nodes.
SEEDS    ?= 10000
CLUSTERS ?= 50
MOMENTS  ?= 500
TIMEOUT  ?= 10h

# How long processes are killed and stopped at random (a soak has a default of its own),
# and how many leaders are killed for the figures.
MINUTES ?= 10
KILLS   ?= 50

BENCH    ?= .
BENCHPKG ?= ./allocator/...

# How often make bench, bench-peers and growth measure each figure, and for how many seconds. BEFORE may name another
# build of the program, which bench PART=hot and growth measure in turns with this one.
ROUNDS  ?= 5
SECONDS ?= 3

# What a release is called, and the systems that it is for.
VERSION   ?= $(shell deploy/release/version.sh)
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64

CC ?= cc

.DEFAULT_GOAL := help
.PHONY: help test check check-waiting check-computing cc deps lint lint-clients lint-go systems model sim chaos soak alerts failover members console manifests test-packages test-containers test-kubernetes test-systemd mutants fuzz bench bench-go bench-http bench-peers growth build release fmt clean

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  %-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

# What is compiled for tests is vetted by lint.
TEST = $(GO) test -vet=off

# -short leaves out tests that start processes, go by the real clock or simulate for long; check runs them. More packages are tested at a time
# than there are processors, since virtual time takes one, and some wait.
test: cc ## what to run before a change, with the race detector (three minutes, more with empty caches)
	@CGO_ENABLED=1 $(TEST) -race -short -timeout 30m -p $$((2 * $$(getconf _NPROCESSORS_ONLN))) ./...

# Tests of real processes often wait. What only computes runs beside them, on the processor time that they leave.
check: test deps lint-clients test-packages test-containers ## everything CI runs: the tests, linter, models, simulators, real processes, containers and deployment files
	@$(MAKE) --no-print-directory -j2 --output-sync=recurse -o deps check-waiting check-computing

check-waiting:
	@$(TEST) -timeout 15m ./cmd/stockade
	@$(TEST) ./bench ./deploy/dashboards
	@$(MAKE) -o deps console

check-computing:
	@nice -n 19 $(MAKE) -o deps lint-go manifests sim systems SEEDS=1500 MOMENTS=40 CLUSTERS=4 TIMEOUT=15m
	@nice -n 19 $(TEST) -timeout 15m ./allocator/...
	@cd shard/model && sha256sum --quiet --check checked 2>/dev/null || nice -n 19 $(MAKE) -o deps -C ../.. model

# install COMMAND:PACKAGES…: installs packages of Debian whose command is not there.
define install
@need=; for tool in $(1); do command -v "$${tool%%:*}" >/dev/null || need="$$need $$(echo "$${tool#*:}" | tr + ' ')"; done; \
  [ -z "$$need" ] && exit 0; \
  echo "installing$$need"; \
  { [ "$$(id -u)" = 0 ] && apt-get update -qq && \
    DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends $$need; } >/dev/null \
  || { echo "install these first (Debian: apt-get install$$need)" >&2; exit 1; }
endef

# Podman chooses its network at its first use, for ever, so all that it needs must be there.
PACKERS = npm:nodejs+npm /usr/bin/pip3:python3-pip+python3-venv runc:runc podman-compose:podman-compose \
  /usr/lib/podman/aardvark-dns:aardvark-dns /usr/lib/podman/netavark:netavark podman:podman+iptables

cc: ## install a C compiler, which the race detector needs, if there is none
	$(call install,$(firstword $(CC)):gcc+libc6-dev)

deps: cc ## install what else check needs (curl, spin, strace, Prometheus, HAProxy, systemd, PostgreSQL, PgBouncer, Chromium, Node.js, PHP, pip), if it is missing
	@bench/peers/install.sh postgresql
	$(call install,chromium:chromium curl:curl spin:spin strace:strace promtool:prometheus haproxy:haproxy pgbouncer:pgbouncer systemd-analyze:systemd \
	  $(PACKERS) php:php-cli+php-curl+php-zip composer:composer phpcs:php-codesniffer)

lint: lint-clients lint-go ## golangci-lint with .golangci.yml, and the linters of the clients' languages; the first run builds the linter (about two minutes)

lint-clients: deps
	@npx --yes @biomejs/biome@2.6.9 lint --error-on-warnings router/client
	@cd router/client/typescript && npm install --silent --no-audit --no-fund --prefix worker && worker/node_modules/.bin/tsc
	@npx --yes pyright@1.1.414 -p router/client/python
	@phpcs --standard=PSR12 -n router/client/php

lint-go:
	@$(LINT) run ./...
	@cd bench/peers && $(GO) vet ./...
	@cd bench/browser && $(GO) vet ./...

# What is only looked at needs no optimization. The program's own tests start Unix tools, so that Windows can't even compile them.
systems: OTHER = -gcflags='all=-N -l'
systems: ## compile and vet for macOS and Windows
	@GOOS=darwin GOARCH=arm64 $(GO) vet $(OTHER) ./...
	@GOOS=windows GOARCH=amd64 $(GO) vet $(OTHER) $$($(GO) list ./... | grep -v '/cmd/stockade$$')
	@GOOS=windows GOARCH=amd64 $(GO) build $(OTHER) -o /dev/null ./cmd/stockade

# All states of transfers, refusals and pulls: see shard/model/README.md. What it finds depends on these
# files alone, so check runs it only when they have changed since.
model: deps ## check the models of the protocols with spin (three minutes)
	@shard/model/run.sh
	@cd shard/model && sha256sum run.sh *.pml >checked

# Simulated disks sync nothing by themselves, but what is beside them is real: on a
# file system in memory it is twice as fast.
sim: ## simulate SEEDS random clusters by protocol, power failures at MOMENTS, CLUSTERS of whole nodes, and scenes (default 10000, 500 and 50, some minutes)
	@STOCKADE_SIM_SEEDS=$(SEEDS) $(TEST) -timeout $(TIMEOUT) -count 1 -run '^TestProtocol$$' -v ./shard/stock/line
	@[ ! -w /dev/shm ] || export TMPDIR=/dev/shm; \
	  POWERLOSS_MOMENTS=$(MOMENTS) $(TEST) -timeout $(TIMEOUT) -count 1 -run '^TestPowerLoss$$' -v ./shard && \
	  CLUSTERSIM_SEEDS=$(CLUSTERS) CLUSTERSIM_FAULTS=60 $(TEST) -timeout $(TIMEOUT) -count 1 -v ./bench/clustersim

# It has networks and disks of its own, which end with it.
chaos: deps ## sell for MINUTES (default 10; 60 has each trouble several times) while machines fail in all ways, with a Prometheus whose alerts must be right; needs root
	$(call install,ip:iproute2 iptables:iptables)
	@CHAOS_MINUTES=$(MINUTES) $(GO) test -timeout 24h -count 1 -exec 'unshare --net --mount' -run '^TestTroubles$$' -v ./cmd/stockade
	@CHAOS_MINUTES=$(MINUTES) $(GO) test -count 1 -run '^TestOutage$$' -v ./cmd/stockade

soak: MINUTES = 60
soak: ## sell at a steady pace for MINUTES (default 60), and watch memory, disk, descriptors and goroutines
	@SOAK_MINUTES=$(MINUTES) $(GO) test -timeout 24h -count 1 -run '^TestSoak$$' -v ./cmd/stockade

console: deps ## look at the console with a browser while a demo sells (two minutes); pictures go to PICTURES, if that is set
	@mkdir -p $(or $(PICTURES),.) && cd bench/browser && CONSOLE_PICTURES=$(abspath $(PICTURES)) $(TEST) -count 1 -timeout 10m .

manifests: ## hold the Kubernetes manifests against Kubernetes's own types, in a module of their own
	@cd deploy/kubernetes && $(GO) test ./...

# Tests need the packages of this machine only.
check test-packages test-containers test-kubernetes: PLATFORMS = $(shell $(GO) env GOOS)/$(shell $(GO) env GOARCH)

test-packages: release ## install the packages of a release in copies of this system, and sell with them; needs root
	$(call install,rpm:rpm ip:iproute2)
	@deploy/release/test.sh dist

test-containers: release ## run the nodes and routers of compose.yml with podman, and sell through them
	@deploy/container/test.sh dist

test-kubernetes: release ## sell through a rolling restart in a real Kubernetes, which it starts; the first run downloads it (two minutes; needs root)
	$(call install,containerd:containerd runc:runc iptables:iptables conntrack:conntrack ip:iproute2 curl:curl openssl:openssl /usr/lib/cni/ptp:containernetworking-plugins)
	@deploy/kubernetes/cluster.sh dist deploy/kubernetes/test.sh dist

test-systemd: ## run the package under a true systemd in a container; the first run downloads a Debian (needs podman, runc and debootstrap)
	@deploy/systemd/test.sh

alerts: deps ## raise each alert by its fault, with a real Prometheus, and none in a healthy rolling restart (six minutes)
	@ALERTS=1 $(GO) test -count 1 -run '^(TestPrometheus|TestRareAlerts)$$' -v ./cmd/stockade

failover: ## kill a leader KILLS times (default 50) under load through ROUTERS (default none), and show how long its shards sell nothing
	@FAILOVER_KILLS=$(KILLS) FAILOVER_ROUTERS=$(ROUTERS) $(GO) test -timeout 24h -count 1 -run '^TestFailover$$' -v ./cmd/stockade

members: LIVE = 100000
members: ## add, remove, replace and restart nodes under load and with LIVE reservations (default 100000), and show what clients notice
	@MEMBERS_LIVE=$(LIVE) $(GO) test -count 1 -run '^TestMembersUnderLoad$$' -v ./cmd/stockade

mutants: ## plant known bugs one by one; each must make its test fail (some minutes)
	@bench/mutants.sh

fuzz: ## run every fuzz target for FUZZTIME (default 30s)
	@grep -rHo --include='*_test.go' '^func Fuzz[A-Za-z0-9_]*' . | sed 's/:func / /' | while read -r file target; do \
	  echo "$$target in $$(dirname $$file)"; \
	  $(GO) test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) "$$(dirname $$file)" || exit 1; \
	done

PEERS = cd bench/peers && TARGETS_ROUNDS=$(ROUNDS) TARGETS_SECONDS=$(SECONDS) TARGETS_BEFORE=$(abspath $(BEFORE)) $(GO) test -timeout 3h -count 1 -v .

bench: ## the figures of docs/performance.md and their targets, beside Redis, Valkey, PostgreSQL and etcd, which it installs (half an hour); PART=hot for one part
	@bench/peers/install.sh $(if $(filter hot,$(PART)),redis valkey)
	@$(PEERS) -run '^TestTargets$$/$(PART)'

growth: ROUNDS = 3
growth: ## what 3, 6 and 9 machines sell, each a cgroup with a tenth of a processor, and the picture docs/growth.svg (ten minutes; needs root)
	@export GROWTH_PICTURE=$(abspath docs/growth.svg) && $(PEERS) -run '^TestGrowth$$'

bench-go: ## run the Go benchmarks that match BENCH in BENCHPKG (default: all of ./allocator/...)
	@$(GO) test -run '^$$' -bench '$(BENCH)' -benchmem $(BENCHPKG)

bench-http: ## reservations, refusals or floods (MODE, see bench/http.sh) beside a handler that does nothing; installs wrk
	@bench/http.sh

bench-peers: ## what else reserves stock (PostgreSQL, Redis, etcd): clients that die, then rates; installs the servers
	@bench/peers/install.sh redis etcd postgresql
	@$(PEERS) -run '^(TestCrash|TestRates)$$'

# With the flags of "go run", so that it only links what that has compiled.
build: ## build bin/stockade
	@$(GO) build -o bin/stockade ./cmd/stockade

release: ## make all that is installed into dist: programs for PLATFORMS, packages, an image, a Helm chart, clients, checksums
	$(call install,$(PACKERS))
	@VERSION='$(VERSION)' PLATFORMS='$(PLATFORMS)' deploy/release/release.sh dist

fmt: ## format the Go files
	@$(LINT) fmt ./...

clean: ## remove what build made
	@rm -rf bin dist
