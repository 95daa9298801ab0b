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

// system is a set of servers that reserves units of one hot SKU. Its first process receives the requests.
type system struct {
	*Servers
	name    string
	launch  func(context.Context) error // starts the servers, and sets addr and reserve
	addr    string
	reserve protocol
}

func (b *bench) newSystem(name string, over transport) *system {
	s := &system{Servers: servers(b, 0), name: name + " " + string(over)}
	if over == withTLS {
		s.certs = b.certs
	}
	return s
}

// startAll starts systems concurrently, waits until they are ready, and returns a function that stops them.
func (b *bench) startAll(systems ...*system) (stop func()) {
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
func (b *bench) connect(s *system, connections int) *client {
	b.Helper()
	c, err := s.reserve.connect(connections, s.clientTLS(), s.addr)
	b.must(err)
	_, err = c.saturate(0)
	b.must(err)
	return c
}

// warmUpAll runs each system at full load for one turn, without measuring it.
func (b *bench) warmUpAll(systems ...*system) {
	b.Helper()
	for _, s := range systems {
		c := b.connect(s, connections[0])
		_, err := c.saturate(turn)
		c.close()
		b.must(err)
	}
}

// stockadeSystem returns a three-node cluster. With TLS, it is the production setup: the nodes also use TLS among
// themselves, and every request has a bearer token.
func (b *bench) stockadeSystem(of build, over transport) *system {
	s := b.newSystem(of.label+"Stockade", over)
	s.launch = func(ctx context.Context) error {
		if err := s.startNodes(ctx, of.program, 3); err != nil {
			return err
		}
		s.addr = s.StockadeAddrs[0]
		s.reserve = reserve
		if err := s.createSKU(ctx, "demo", hotUnits); err != nil {
			return err
		}
		if over == withTLS {
			if err := s.useToken(ctx, of.program); err != nil {
				return err
			}
		}
		return s.await(ctx, s.leadersSettled)
	}
	return s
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
	s.reserve = reserve.withHeader("Authorization: Bearer " + strings.TrimSpace(string(token)))

	anonymous, err := reserve.connect(1, s.clientTLS(), s.addr)
	if err != nil {
		return err
	}
	defer anonymous.close()
	_, err = anonymous.saturate(0)
	response := string(anonymous.conns[0].answer)
	if !strings.HasPrefix(response, "HTTP/1.1 401") {
		return errors.Join(fmt.Errorf("a request without a token got %q, expected status 401", response), err)
	}
	return nil
}

// peerSystems returns Redis and Valkey, each with two replicas.
func (b *bench) peerSystems(over transport) []*system {
	var systems []*system
	for _, name := range []string{"Redis", "Valkey"} {
		s := b.newSystem(name, over)
		s.launch = func(ctx context.Context) error {
			if err := s.startLikeRedis(ctx, strings.ToLower(name), true); err != nil {
				return err
			}
			s.addr = s.RedisAddr
			s.reserve = scripts(1, true)
			peer, err := openLua(ctx, s.Servers)
			if err != nil {
				return err
			}
			return peer.Stock(ctx, hotUnits)
		}
		systems = append(systems, s)
	}
	return systems
}

// socketSystem returns a server that only reads and writes its sockets.
func (b *bench) socketSystem(over transport) *system {
	s := b.newSystem("socket server", over)
	s.launch = func(ctx context.Context) error {
		ports, err := freePorts(1)
		if err != nil {
			return err
		}
		s.addr = "127.0.0.1:" + ports[0]
		s.reserve = reserve
		args := []string{"-port", ports[0]}
		if over == withTLS {
			args = append(args, "-certs", s.certs.nodeDir(0))
		}
		cmd := exec.Command(filepath.Join(b.programs, "socketserver"), args...)
		if err := s.start("socketserver", cmd); err != nil {
			return err
		}
		return s.await(ctx, func(context.Context) error {
			c, err := s.reserve.connect(1, s.clientTLS(), s.addr)
			if err == nil {
				c.close()
			}
			return err
		})
	}
	return s
}
