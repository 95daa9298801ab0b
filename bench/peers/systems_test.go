package peers

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// transport says whether a system uses TLS. Its value is part of the system's name in the output.
type transport string

const (
	withTLS    transport = "with TLS"
	withoutTLS transport = "without TLS"
)

// transports lists the production setup first.
var transports = []transport{withTLS, withoutTLS}

// system is a set of servers that reserves units of one hot SKU.
type system struct {
	*Servers
	name     string
	launch   func(context.Context) error // starts the servers, and sets addr and reserve
	addr     string
	request  requestTemplate
	receiver int    // The index of the process that listens on addr.
	leader   int    // The index of the Stockade node that leads the active shard.
	token    string // Stockade's API token.
}

func (b *benchmark) newSystem(name string, transportKind transport) *system {
	s := &system{Servers: startTestServers(b, 0), name: name + " " + string(transportKind)}
	if transportKind == withTLS {
		s.certs = b.certs
	}
	if b.delays == cloudDelays {
		s.cloudSimulator = filepath.Join(b.programDir, "clouddelays")
	}
	return s
}

// startAll starts systems concurrently, waits until they are ready, and returns a function that stops them.
func (b *benchmark) startAll(systems ...*system) (stop func()) {
	b.Helper()
	errs := make([]error, len(systems))
	var started sync.WaitGroup
	for i, s := range systems {
		started.Go(func() {
			if err := s.launch(b.Context()); err != nil {
				errs[i] = fmt.Errorf("start %s: %w", s.name, err)
			}
		})
	}
	started.Wait()
	b.must(errors.Join(errs...))
	return func() {
		var stopped sync.WaitGroup
		for _, s := range systems {
			stopped.Go(s.Close)
		}
		stopped.Wait()
	}
}

// connect opens connections to a system. It sends one request on each, which ensures that the server has finished
// its part of the handshakes too. The caller must close the client.
func (b *benchmark) connect(s *system, connections int) *loadClient {
	b.Helper()
	c, err := s.request.connect(connections, s.clientTLS(), s.addr)
	b.must(err)
	_, err = c.saturate(0)
	b.must(err)
	return c
}

// warmUpAll runs each system at full load for one turn, without measuring it.
func (b *benchmark) warmUpAll(systems ...*system) {
	b.Helper()
	for _, s := range systems {
		c := b.connect(s, connectionCounts[0])
		_, err := c.saturate(turnDuration)
		c.close()
		b.must(err)
	}
}

// viaFollower ends the name of a Stockade cluster whose requests go to a follower.
const viaFollower = " via a follower"

// stockadeSystem returns a three-node cluster. With TLS, it is the production setup: the nodes also use TLS among
// themselves, and every request has a bearer token. The requests go to the first node, which is a follower.
func (b *benchmark) stockadeSystem(binary build, transportKind transport) *system {
	s := b.newSystem(binary.label+"Stockade", transportKind)
	s.name += viaFollower
	s.launch = func(ctx context.Context) error {
		if err := s.startNodes(ctx, binary.program, 3); err != nil {
			return err
		}
		s.addr = s.StockadeAddrs[0]
		s.request = reserveRequest
		if err := s.createSKU(ctx, "demo", hotUnits); err != nil {
			return err
		}
		if transportKind == withTLS {
			if err := s.useToken(ctx, binary.program); err != nil {
				return err
			}
		}
		if err := s.await(ctx, s.checkLeadersStable); err != nil {
			return err
		}
		return s.await(ctx, s.findLeader)
	}
	return s
}

// findLeader is a check for await. It succeeds once a node other than the receiver leads the active shard.
func (s *system) findLeader(ctx context.Context) error {
	var status struct{ Shards []struct{ Leader string } }
	if err := s.getAdmin(ctx, "/v1/cluster", &status); err != nil {
		return err
	}
	for i := range s.StockadeAddrs {
		if i != s.receiver && len(status.Shards) > 0 && status.Shards[0].Leader == nodeName(i) {
			s.leader = i
			return nil
		}
	}
	return fmt.Errorf("node %s must be a follower of the first shard, but the leaders are %v", nodeName(s.receiver), status.Shards)
}

// viaLeader returns a view of a running Stockade cluster that sends its requests to the leader.
func (s *system) viaLeader() *system {
	view := *s
	view.name = strings.TrimSuffix(s.name, viaFollower) + " via the leader"
	view.receiver = s.leader
	view.addr = s.StockadeAddrs[s.leader]
	return &view
}

// useToken creates an API token and adds it to the system's request. It checks that the node requires a token.
func (s *system) useToken(ctx context.Context, program string) error {
	create := exec.CommandContext(ctx, program, "token", "create", "bench", "--role", "sell",
		"--certs", s.certs.nodeDir(0), "--ops-url", s.StockadeAdminURLs[0])
	var stderr strings.Builder
	create.Stderr = &stderr
	token, err := create.Output()
	if err != nil {
		return fmt.Errorf("create a token: %w: %s", err, &stderr)
	}
	s.token = strings.TrimSpace(string(token))
	s.request = reserveRequest.withHeader("Authorization: Bearer " + s.token)

	anonymous, err := reserveRequest.connect(1, s.clientTLS(), s.addr)
	if err != nil {
		return err
	}
	defer anonymous.close()
	_, err = anonymous.saturate(0)
	response := string(anonymous.conns[0].response)
	if !strings.HasPrefix(response, "HTTP/1.1 401") {
		return errors.Join(fmt.Errorf("a request without a token got %q, expected status 401", response), err)
	}
	return nil
}

// peerSystem returns Redis with two replicas.
func (b *benchmark) peerSystem(name string, transportKind transport) *system {
	s := b.newSystem(name, transportKind)
	s.launch = func(ctx context.Context) error {
		if err := s.startRedis(ctx, true); err != nil {
			return err
		}
		s.addr = s.RedisAddr
		s.request = redisScriptTemplate()
		peer, err := openRedisLua(ctx, s.Servers)
		if err != nil {
			return err
		}
		return peer.ResetStock(ctx, hotUnits)
	}
	return s
}
