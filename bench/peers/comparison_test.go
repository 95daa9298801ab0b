package peers

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// These durations are in simulated time.
const (
	// leadInTime lets the queues fill before the first round.
	leadInTime = 50 * time.Millisecond
	// healthCheckInterval is much shorter than HAProxy's, because a whole measurement lasts only seconds.
	healthCheckInterval = 50 * time.Millisecond
)

// minIdleShare is the share of a round for which both cores of the host must be idle. With less, the host or the load
// generators may have been the limit.
const minIdleShare = 0.05

// simulator compares layouts on simulated machines.
type simulator struct {
	*benchmark
	cores         hostCores
	program       string
	beforeProgram string
}

// compare sends the traffic of a part to clusters of all layouts at the same time, so that a change in the speed of the host affects
// all of them alike. It fails the test if the results are not valid.
func (s simulator) compare(ctx context.Context, part string, layouts []layout) comparison {
	machines, cores := 0, 0
	for _, l := range layouts {
		machines += l.machines
		cores += l.cores()
	}
	slowdown := slowdownFor(cores)
	fmt.Printf("Starting %d machines, which will run %d times slower than the host\n", machines, slowdown)
	began := time.Now()
	var clusters []*simulatedCluster
	// Each cluster is slowed before the next one starts. At full speed, even idle clusters would overload a slow host together.
	for _, l := range layouts {
		fmt.Printf("%v: starting and warming up %v\n", time.Since(began).Round(time.Second), l)
		c := s.startQuietCluster(ctx, trafficByName[part], l)
		c.warmUp(ctx, part, s.cores.generators)
		c.slowDown(slowdown)
		clusters = append(clusters, c)
	}
	fmt.Printf("%v: measuring\n", time.Since(began).Round(time.Second))
	return s.measureTogether(ctx, clusters, secondsFromEnv("PEERS_SECONDS", trafficByName[part].roundTime))
}

// startQuietCluster returns a cluster that has its stock, and is slowed for the warm-up.
func (s simulator) startQuietCluster(ctx context.Context, w traffic, l layout) *simulatedCluster {
	program := s.program
	if l.isBefore {
		program = s.beforeProgram
	}
	c := s.newSimulatedCluster(l)
	s.must(c.start(ctx, program))
	c.awaitStableLeaders() // A change of leader could leave the outcome of a write unknown.
	c.createStock(ctx, w)
	c.awaitQuiet()
	c.slowDown(warmUpSlowdown)
	c.confine(s.cores.machines)
	return c
}

func inParallel(clusters []*simulatedCluster, f func(*simulatedCluster) error) error {
	errs := make([]error, len(clusters))
	var calls sync.WaitGroup
	for i, c := range clusters {
		calls.Go(func() {
			if err := f(c); err != nil {
				errs[i] = fmt.Errorf("%v: %w", c.layout, err)
			}
		})
	}
	calls.Wait()
	return errors.Join(errs...)
}

// measureTogether returns the results of consecutive rounds of one uninterrupted load.
func (s simulator) measureTogether(ctx context.Context, clusters []*simulatedCluster, roundTime time.Duration) comparison {
	elections := make([]float64, len(clusters))
	for i, c := range clusters {
		elections[i] = c.countElections()
	}
	readings := s.readEachRound(ctx, clusters, roundTime)

	var results comparison
	for i, c := range clusters {
		if n := c.countElections() - elections[i]; n > 0 {
			s.Errorf("the results are not valid, because %v had %.0f elections", c.layout, n)
		}
		result := layoutResult{layout: c.layout}
		isLeader := c.findLeaders()
		for round := range rounds {
			result.rounds = append(result.rounds, c.summarizeRound(readings[i][round], readings[i][round+1], isLeader))
		}
		if counts := readings[i][rounds].counts; counts.Wrong > 0 {
			s.Errorf("%v sent %d wrong responses. The first was:\n%s", c.layout, counts.Wrong, counts.FirstWrong)
		}
		if err := result.checkSaturation(); err != nil {
			s.Error(err)
		}
		results = append(results, result)
	}
	return results
}

// readEachRound runs the load, and returns each cluster's readings from before the first round and after every round.
func (s simulator) readEachRound(ctx context.Context, clusters []*simulatedCluster, roundTime time.Duration) [][]reading {
	for _, c := range clusters {
		c.limitCPU()
	}
	stopLoad := s.startLoad(ctx, clusters)
	defer stopLoad()

	began := time.Now()
	readings := make([][]reading, len(clusters))
	readAfter := func(simulated time.Duration) {
		sleep(ctx, clusters[0].hostDuration(simulated))
		s.must(ctx.Err())
		for i, c := range clusters {
			readings[i] = append(readings[i], c.read(began))
		}
	}
	readAfter(leadInTime)
	for round := range rounds {
		machinesIdle, generatorsIdle := s.watchIdleShare(s.cores.machines), s.watchIdleShare(s.cores.generators)
		readAfter(roundTime)
		s.checkIdle(round, "the machines", machinesIdle())
		s.checkIdle(round, "the load generators", generatorsIdle())
	}
	return readings
}

// startLoad lets each balancer follow its health checks. The returned function stops the load and lifts the CPU limits.
func (s simulator) startLoad(ctx context.Context, clusters []*simulatedCluster) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan error)
	go func() {
		done <- inParallel(clusters, func(c *simulatedCluster) error {
			err := c.balancer.followHealthChecks(ctx, c.hostDuration(healthCheckInterval))
			return errors.Join(err, c.balancer.sendTo(nil))
		})
	}()
	return func() {
		cancel()
		if err := <-done; err != nil {
			s.Error(err)
		}
		for _, c := range clusters {
			c.liftCPULimit()
		}
	}
}

// watchIdleShare returns a function that reports the share of the time since this call for which a core was idle.
func (s simulator) watchIdleShare(core int) func() float64 {
	began := time.Now()
	before, err := idleTime(core)
	s.must(err)
	return func() float64 {
		after, err := idleTime(core)
		s.must(err)
		return (after - before).Seconds() / time.Since(began).Seconds()
	}
}

func (s simulator) checkIdle(round int, users string, idleShare float64) {
	fmt.Printf("Round %d: the core of %s was %.0f%% idle\n", round+1, users, 100*idleShare)
	if idleShare < minIdleShare {
		s.Errorf("the results are not valid, because the core of %s was the limit. Stop other programs on the host", users)
	}
}
