package peers

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"
)

// generatorEnv is the environment variable that makes the test binary a load generator. Its value is a generatorConfig.
// Each cluster has a generator process of its own, because one process could not open the connections to all of them.
const generatorEnv = "GROWTH_GENERATOR"

type generatorConfig struct {
	Part        string   // The key in trafficByName.
	Addrs       []string // The data ports of all machines.
	Connections int      // For each machine.
}

// responseCounts counts responses. Each result of a batch counts as one.
type responseCounts struct {
	Useful     int // The responses that the stock calls for, which can be sold-out rejections.
	Shed       int // The cluster was too busy for these requests.
	Wrong      int
	FirstWrong string
}

// generatorPause is how long a generator sleeps if no response has arrived. It does not wait in epoll, because a server
// would then pay for waking it up.
const generatorPause = 500 * time.Microsecond

// TestGeneratorProcess is the main function of a load generator. Each JSON value on the standard input lists the addresses
// that get requests from then on. The generator responds to each with its responseCounts, and ends with its input.
func TestGeneratorProcess(t *testing.T) {
	encoded := os.Getenv(generatorEnv)
	if encoded == "" {
		t.Skip("make bench starts this process")
	}
	var config generatorConfig
	if err := json.Unmarshal([]byte(encoded), &config); err != nil {
		t.Fatal(err)
	}
	client, err := requestTemplate{}.connect(config.Connections, nil, config.Addrs...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.close()
	g := &generator{client: client, source: newRequestSource(trafficByName[config.Part])}
	for _, c := range client.conns {
		g.conns = append(g.conns, generatorConn{conn: c})
	}

	targetLists := make(chan []string)
	go func() { // It ends with the input.
		defer close(targetLists)
		for input := json.NewDecoder(os.Stdin); ; {
			var targets []string
			if input.Decode(&targets) != nil {
				return
			}
			targetLists <- targets
		}
	}()
	if err := g.run(targetLists, json.NewEncoder(os.Stdout)); err != nil {
		t.Fatal(err)
	}
}

// generator runs a closed loop: each connection to a target sends its next request as soon as it has a response.
type generator struct {
	client *loadClient
	conns  []generatorConn // In the order of the client's connections.
	source *requestSource
	counts responseCounts
}

type generatorConn struct {
	*conn
	isTarget bool
	isBusy   bool
	kind     requestKind // The kind of the request in flight.
}

func (g *generator) run(targetLists <-chan []string, output *json.Encoder) error {
	for {
		select {
		case targets, ok := <-targetLists:
			if !ok {
				return nil
			}
			if err := errors.Join(output.Encode(g.counts), g.setTargets(targets)); err != nil {
				return err
			}
		default:
			if err := g.receiveReady(); err != nil {
				return err
			}
		}
	}
}

// setTargets starts the load on the given addresses. The requests in flight to other addresses still complete.
func (g *generator) setTargets(targets []string) error {
	for i := range g.conns {
		c := &g.conns[i]
		c.isTarget = slices.Contains(targets, c.addr)
		if err := g.sendIfDue(c); err != nil {
			return err
		}
	}
	return nil
}

func (g *generator) sendIfDue(c *generatorConn) error {
	if c.isBusy || !c.isTarget {
		return nil
	}
	request, kind, err := g.source.next(c.response[:0])
	if err != nil {
		return err
	}
	c.kind = kind
	c.isBusy = true
	c.response = request[:0]
	return c.Send(request)
}

// receiveReady reads the connections that have data, or pauses if there are none.
func (g *generator) receiveReady() error {
	n, err := syscall.EpollWait(g.client.epollFD, g.client.events, 0)
	if err != nil && !errors.Is(err, syscall.EINTR) {
		return err
	}
	if n <= 0 {
		time.Sleep(generatorPause)
		return nil
	}
	for _, event := range g.client.events[:n] {
		if err := g.receive(&g.conns[event.Fd]); err != nil {
			return err
		}
	}
	return nil
}

func (g *generator) receive(c *generatorConn) (err error) {
	c.response, err = c.Receive(c.response)
	if err != nil {
		return fmt.Errorf("read a response from %s: %w", c.addr, err)
	}
	status, body, isComplete := parseHTTPResponse(c.response)
	if !isComplete {
		return nil
	}
	received := g.source.receive(c.kind, status, body)
	if received.Wrong > 0 && g.counts.Wrong == 0 {
		g.counts.FirstWrong = string(c.response)
	}
	g.counts.Useful += received.Useful
	g.counts.Shed += received.Shed
	g.counts.Wrong += received.Wrong
	c.isBusy = false
	if err := g.client.reconnectIfRetired(c.conn); err != nil {
		return err
	}
	return g.sendIfDue(c)
}
