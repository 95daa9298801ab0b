package bench

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"time"

	"stockade/internal/platform"
	"stockade/router/client"
)

const (
	// expiryGracePeriod is how long the stock verification waits after the last expiry, because the cluster may
	// release units late.
	settleTime = time.Second
)

// Progress describes a run that is in progress.
type Live struct {
	Phase   string        // "warm-up" or "run"
	Elapsed time.Duration // since the start of the phase
	Length  time.Duration
	Window  Window // the last second
}

// benchmarkRun holds the state of one call of Run.
type run struct {
	cfg       Config
	workload  *Workload
	ops       *opsPort
	client    *client.Client
	live      func(Live)
	name      string // The prefix of the run's SKUs and idempotency keys.
	result    Result
	skus      []string
	stock     int64
	plentiful []string // The SKUs that were created with unlimitedStock.
	books     *books
}

// Run measures a cluster under load. It calls onProgress once per second, unless onProgress is nil. If ctx ends
// early, Run returns the partial result. It returns an error only if the run could not start.
func Run(ctx context.Context, cfg Config, version string, live func(Live)) (*Result, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.Seed == 0 {
		cfg.Seed = rand.Uint64()
	}
	workload, err := find(cfg.Workload)
	if err != nil {
		return nil, err
	}
	r := &run{cfg: cfg, workload: workload, ops: newOpsPort(&cfg), live: live, name: "bench-" + strconv.FormatUint(rand.Uint64(), 36)}
	defer r.ops.close()
	r.result = Result{Format: ResultFormat, Started: time.Now().UTC(), Machine: thisMachine(version)}
	if err := r.prepare(ctx); err != nil {
		return nil, err
	}
	if r.client != nil {
		defer r.client.Close()
	}
	if cfg.Warmup > 0 {
		if err := r.warmUp(ctx); err != nil {
			return nil, err
		}
	}
	r.measure(ctx)
	r.prove()
	r.ops.empty(r.plentiful)
	return &r.result, nil
}

// prepare looks up the cluster and creates the SKUs.
func (r *run) prepare(ctx context.Context) error {
	cluster, err := r.ops.cluster(ctx)
	if err != nil {
		return fmt.Errorf("cannot list the cluster's nodes through the admin port at %s (set the address with --ops-url): %w", r.cfg.Ops, err)
	}
	r.result.Cluster = Cluster{ID: cluster.ClusterID, Nodes: len(cluster.Nodes), Shards: len(cluster.Shards)}
	var alive []string
	for _, n := range cluster.Nodes {
		if n.Alive {
			r.result.Cluster.Version = n.Version
			alive = append(alive, n.HTTP)
		}
	}
	hasTargets := len(r.cfg.Nodes) > 0
	if !hasTargets {
		r.cfg.Nodes = alive
	}
	if len(r.cfg.Nodes) == 0 {
		return errors.New("the cluster reports no live nodes: specify data ports with --target")
	}
	if err := r.trusted(ctx); err != nil {
		return err
	}
	r.cfg.Nodes, r.cfg.fallback = splitTargets(r.cfg.Nodes, cluster.Nodes)
	r.settle()
	r.skus = r.names("")
	r.books = newBooks(len(r.skus))
	if err := r.create(ctx, r.skus, r.stock); err != nil {
		return fmt.Errorf("create the benchmark SKUs: %w", err)
	}
	if r.cfg.Client {
		var nodes []string
		for _, addr := range r.cfg.Nodes {
			nodes = append(nodes, r.cfg.scheme()+addr)
		}
		r.client, err = client.New(client.Config{
			Nodes:          nodes,
			TLS:            r.cfg.TLS,
			Token:          r.cfg.Token,
			Timeout:        r.cfg.Timeout,
			AttemptTimeout: r.cfg.Timeout,
			FixedNodes:     hasTargets,
		})
	}
	return err
}

// verifyCertificates returns an error if a node's certificate is not valid for its address, because every request
// to that node would have an unknown outcome. It accepts unreachable nodes, because a run may be meant to test such
// a failure.
func (r *run) trusted(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout)
	defer cancel()
	for _, addr := range r.cfg.Nodes {
		node := &opsPort{base: r.cfg.scheme() + addr, token: r.cfg.Token, http: r.ops.http}
		_, err := node.send(ctx, call{method: http.MethodGet, path: "/v1/nodes"})
		if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
			return fmt.Errorf("cannot verify the certificate of the node at %s "+
				"(add this address to the certificate, or use --target with an address that the certificate includes): %w", addr, err)
		}
	}
	return nil
}

// applyDefaults fills in the settings that the configuration omits, and records all settings in the result.
func (r *run) settle() {
	c, w := &r.cfg, r.workload
	c.SKUs = cmp.Or(c.SKUs, w.skus)
	c.Cart = cmp.Or(c.Cart, w.cart)
	c.Batch = cmp.Or(c.Batch, w.batch, 1)
	c.Patience = cmp.Or(c.Patience, c.Timeout)
	if c.Client {
		c.Batch = 1
	}
	r.stock = c.Stock
	if r.stock == 0 {
		rate := c.Rate
		if c.Arrivals == Closed {
			rate = closedGuess
		}
		r.stock = w.stock(expected(rate, c.Duration, w.profile) * float64(c.Batch) / float64(c.SKUs))
	}
	r.result.Settings = Settings{
		Workload: w.Name, Arrivals: c.Arrivals, Rate: c.Rate, Connections: c.Connections, Duration: c.Duration.Seconds(),
		Warmup: c.Warmup.Seconds(), Timeout: c.Timeout.Seconds(), Patience: c.Patience.Seconds(), Stock: r.stock,
		SKUs: c.SKUs, Batch: c.Batch, Keyed: c.Keyed, Client: c.Client, Repeat: c.Repeat, Seed: c.Seed,
	}
}

// assumedClosedLoopRate is the number of requests per second that the default stock of a closed loop is sized for.
const closedGuess = 10_000

// skuNames returns the names of the SKUs for a phase of the run.
func (r *run) names(phase string) []string {
	names := make([]string, r.cfg.SKUs)
	for i := range names {
		names[i] = r.name + phase + "-" + strconv.Itoa(i)
	}
	return names
}

// saleEndMargin is how long after the planned end of a run the sale of its SKUs ends. The sale ends so that no real
// buyer can reserve them later. The margin leaves time to create many SKUs.
const afterRun = 10 * time.Minute

// createSKUs creates SKUs with the given stock, and remembers those whose stock must be removed after the run.
func (r *run) create(ctx context.Context, skus []string, units int64) error {
	if units >= plenty {
		r.plentiful = append(r.plentiful, skus...)
	}
	return r.ops.create(ctx, skus, units, time.Now().Add(r.cfg.Warmup+r.cfg.Duration+afterRun))
}

// warmUp generates load that is not part of the result. It uses the run's own SKUs if their stock is unlimited, so
// that units are transferred to the shards that sell them. Otherwise, it creates separate SKUs.
func (r *run) warmUp(ctx context.Context) error {
	skus, books := r.skus, r.books
	if r.stock < plenty {
		skus = r.names("-w")
		skus = skus[:min(len(skus), maxImport)]
		books = newBooks(len(skus))
		if err := r.create(ctx, skus, plenty); err != nil {
			return fmt.Errorf("create the warm-up SKUs: %w", err)
		}
	}
	d := r.newDriver("warm", skus, books, r.cfg.Warmup, nil)
	watch := r.watch(d, "warm-up", r.cfg.Warmup)
	d.run(ctx)
	watch.stop()
	return nil
}

func (r *run) newDriver(phase string, skus []string, books *books, length time.Duration, p profile) *driver {
	d := &driver{
		cfg: &r.cfg, workload: r.workload, prefix: r.name + "-" + phase + "-", units: unitsOf(skus), batch: r.cfg.Batch,
		rec: newRecorder(), books: books, client: r.client, seed: r.cfg.Seed, began: time.Now(),
	}
	if r.cfg.Arrivals == Closed {
		d.schedule = &closedLoop{ends: length}
	} else {
		random := rand.New(rand.NewPCG(r.cfg.Seed, 0))
		d.schedule = newOpenLoop(random, r.cfg.Arrivals, r.cfg.Rate/float64(r.cfg.Batch), length, p)
	}
	return d
}

// measure runs the measured phase and stores its statistics in the result.
func (r *run) measure(ctx context.Context) {
	r.result.Started = time.Now().UTC()
	cpu := platform.ProcessorTime()
	d := r.newDriver("run", r.skus, r.books, r.cfg.Duration, r.workload.profile)
	stopRestock := r.restockLater(d)
	watch := r.watch(d, "run", r.cfg.Duration)
	d.run(ctx)
	took := time.Since(d.began)
	watch.stop()
	stopRestock()
	r.result.Seconds = took.Seconds()
	r.result.Interrupted = ctx.Err() != nil
	r.result.Windows = watch.windows
	r.result.Operations = operationsOf(&watch.total)
	r.rates(d, watch)
	r.result.Driver = Driver{
		CPU:     (platform.ProcessorTime() - cpu).Seconds() / took.Seconds(),
		CPUs:    runtime.NumCPU(),
		WakeP99: ms(d.rec.wake.h.ValueAtPercentile(99)),
		Crowded: float64(d.rec.crowded.Load()*int64(d.batch)) / float64(max(1, d.rec.sent.Load())),
	}
	r.result.Driver.judge()
}

func (r *run) rates(d *driver, w *watch) {
	var answered int64
	for o := range outcomes {
		if o != Unknown && o != GaveUp {
			answered += w.total.reserved(o)
		}
	}
	seconds := r.result.Seconds
	r.result.Rates = Rates{
		Offered:  float64(d.rec.sent.Load()) / seconds,
		Answered: float64(answered) / seconds,
		Accepted: float64(w.total.reserved(Accepted)) / seconds,
	}
}

// scheduleRestock schedules a restock during the run, if the workload has one. The returned function cancels the
// restock, or waits for it if it has started.
func (r *run) restockLater(d *driver) (stop func()) {
	if r.workload.restock == 0 {
		return func() {}
	}
	done := make(chan struct{})
	timer := time.AfterFunc(time.Duration(r.workload.restock*float64(r.cfg.Duration)), func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(context.Background(), opsTimeout)
		defer cancel()
		if err := r.ops.restock(ctx, r.skus, r.stock, r.name+"-restock"); err != nil {
			r.result.Proof.Failed = "restock: " + err.Error()
		}
		d.books.restocked(time.Now())
	})
	return func() {
		if !timer.Stop() {
			<-done
		}
	}
}

// verifyStock compares the responses that the driver received with the cluster's stock reconciliations, and stores
// the outcome in the result's Proof.
func (r *run) prove() {
	ctx, cancel := context.WithTimeout(context.Background(), patience(len(r.skus)))
	defer cancel()
	if last := r.books.endsBy.Load(); last != 0 {
		time.Sleep(time.Until(time.Unix(0, last).Add(settleTime)))
	}
	p := &r.result.Proof
	audits, err := r.ops.audits(ctx, r.skus)
	if err != nil {
		p.Failed = err.Error()
		return
	}
	for i := range audits {
		p.add(&r.books.skus[i], &audits[i])
	}
	p.Repeats = r.books.repeats.Load()
	p.Duplicates += r.books.duplicates.Load()
	slices.Sort(p.Unbalanced)
}
