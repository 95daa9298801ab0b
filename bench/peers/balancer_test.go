package peers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"
)

// connectionsPerMachine is the limit of the supplied HAProxy configuration.
const connectionsPerMachine = 256

// balancer directs a load generator to the machines that pass the health check of the supplied HAProxy configuration.
// It is safe for concurrent use.
type balancer struct {
	addrs, adminURLs []string // The data port and the admin port of each machine.
	generator        *exec.Cmd

	mu      sync.Mutex // Guards the following fields.
	input   io.Writer
	output  io.Reader
	targets []string
}

// startBalancer starts a load generator that has no targets yet. The caller must close the balancer.
func startBalancer(part string, addrs, adminURLs []string) (*balancer, error) {
	connections := cmp.Or(trafficByName[part].connections, connectionsPerMachine)
	config, err := json.Marshal(generatorConfig{Part: part, Addrs: addrs, Connections: connections})
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestGeneratorProcess$")
	cmd.Env = append(cmd.Environ(), generatorEnv+"="+string(config), "GOMAXPROCS=1")
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := errors.Join(inputErr, outputErr); err != nil {
		return nil, err
	}
	return &balancer{addrs: addrs, adminURLs: adminURLs, generator: cmd, input: input, output: output}, cmd.Start()
}

func (l *balancer) close() {
	_ = l.generator.Process.Kill() // The generator may have failed already.
	_ = l.generator.Wait()
}

// sendTo replaces the targets. Without targets, the load pauses.
func (l *balancer) sendTo(targets []string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.targets = targets
	_, err := l.exchange()
	return err
}

// status returns the responses so far, and the number of machines that get requests.
func (l *balancer) status() (counts responseCounts, targets int, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	counts, err = l.exchange()
	return counts, len(l.targets), err
}

// exchange sends the targets to the generator, and returns its response.
func (l *balancer) exchange() (counts responseCounts, err error) {
	sendErr := json.NewEncoder(l.input).Encode(l.targets)
	var received strings.Builder
	err = json.NewDecoder(io.TeeReader(l.output, &received)).Decode(&counts)
	if err := errors.Join(sendErr, err); err != nil {
		rest, _ := io.ReadAll(l.output) // A generator that fails prints the reason.
		return counts, fmt.Errorf("the load generator failed: %w: %s%s", err, received.String(), rest)
	}
	return counts, nil
}

// followHealthChecks checks the machines and updates the targets, first at once and then at an interval. It returns nil
// when ctx ends.
func (l *balancer) followHealthChecks(ctx context.Context, interval time.Duration) error {
	for {
		err := l.checkHealth(ctx)
		if err != nil && ctx.Err() == nil {
			return err
		}
		if !sleep(ctx, interval) {
			return nil
		}
	}
}

// checkHealth sends the load to the machines that are ready and are not fallback nodes.
func (l *balancer) checkHealth(ctx context.Context) error {
	passed := make([]bool, len(l.addrs))
	errs := make([]error, len(l.addrs))
	var checks sync.WaitGroup
	for i, url := range l.adminURLs {
		checks.Go(func() { passed[i], errs[i] = passesHealthCheck(ctx, url) })
	}
	checks.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	var targets []string
	for i, addr := range l.addrs {
		if passed[i] {
			targets = append(targets, addr)
		}
	}
	if len(targets) == 0 {
		return errors.New("no machine passes the health check")
	}
	return l.sendTo(targets)
}

func passesHealthCheck(ctx context.Context, adminURL string) (bool, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, adminURL+"/readyz", http.NoBody)
	if err != nil {
		return false, err
	}
	req.Header.Set("X-Exclude-Fallback", "1")
	res, err := healthCheckClient.Do(req)
	if err != nil {
		return false, err
	}
	defer res.Body.Close()
	_, err = io.Copy(io.Discard, res.Body)
	return res.StatusCode == http.StatusOK, err
}

// healthCheckClient keeps a connection to every machine. The default client keeps only 100.
var healthCheckClient = &http.Client{Transport: &http.Transport{}}
