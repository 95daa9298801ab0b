package peers

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
)

// startStockade builds Stockade from this repository and starts three nodes with default settings.
// The cluster is always replicated.
func (s *Servers) startStockade(ctx context.Context, _ bool) error {
	program := filepath.Join(s.dir, "stockade")
	if out, err := exec.CommandContext(ctx, "go", "build", "-C", "../..", "-o", program, "./cmd/stockade").CombinedOutput(); err != nil {
		return fmt.Errorf("build stockade: %w: %s", err, out)
	}
	if err := s.startNodes(ctx, program, 3); err != nil {
		return err
	}
	return s.await(ctx, s.checkLeadersStable)
}

// startNodes starts a Stockade cluster, with args added to the command line of each node, and waits until it is ready.
func (s *Servers) startNodes(ctx context.Context, program string, nodes int, args ...string) error {
	endpoints, err := s.freeEndpoints(3 * nodes)
	if err != nil {
		return err
	}
	peer := endpoints[:nodes]
	data := endpoints[nodes : 2*nodes]
	admin := endpoints[2*nodes:] // The admin ports have no delay.
	scheme := s.urlScheme()
	s.StockadeAddrs = make([]string, nodes)
	var members, ready []string
	for i := range nodes {
		members = append(members, nodeName(i)+"="+peer[i].public)
		ready = append(ready, scheme+admin[i].private+"/readyz")
		s.StockadeAdminURLs = append(s.StockadeAdminURLs, scheme+admin[i].private)
		s.StockadeAddrs[i] = data[i].public
	}
	firstPeer := netip.MustParseAddrPort(peer[0].private)
	gossipSeed := netip.AddrPortFrom(firstPeer.Addr(), firstPeer.Port()+1).String()
	for i := range nodes {
		name := nodeName(i)
		flags := []string{"node", "--id", name, "--data-dir", s.dataDir(name),
			"--initial-cluster", strings.Join(members, ","), "--peer", peer[i].private, "--ops", admin[i].private,
			"--http", data[i].private, "--http-advertise", data[i].public, "--stop-timeout", "1s"}
		if s.certs != nil {
			flags = append(flags, "--certs", s.certs.nodeDir(i))
		}
		if s.routers > 0 || s.withGossip {
			flags = append(flags, "--join", gossipSeed) // On loopback, gossip is off by default.
		}
		cmd := exec.Command(program, append(flags, args...)...)
		cmd.Env = append(cmd.Environ(), s.env...)
		if err := s.startServer(name, cmd, peer[i], data[i]); err != nil {
			return err
		}
	}
	if err := s.await(ctx, s.healthCheck(ready...)); err != nil {
		return err
	}
	if s.backup != "" {
		if err := s.runCommand(ctx, program, 0, "restore", s.backup); err != nil {
			return err
		}
		if err := s.runCommand(ctx, program, 0, "cluster", "resume-sales", "--allow", "missing-orders"); err != nil {
			return err
		}
	}
	for range s.routers {
		if err := s.startRouter(ctx, program, gossipSeed); err != nil {
			return err
		}
	}
	return nil
}

// startRouter starts a standalone router, and waits until it is ready.
func (s *Servers) startRouter(ctx context.Context, program, gossipSeed string) error {
	ports, err := freePorts(3)
	if err != nil {
		return err
	}
	data, admin, gossip := "127.0.0.1:"+ports[0], "127.0.0.1:"+ports[1], "127.0.0.1:"+ports[2]
	name := "router" // Only the first router has a certificate.
	if len(s.routerAddrs) > 0 {
		name = fmt.Sprint("router-", len(s.routerAddrs)+1)
	}
	s.routerAddrs = append(s.routerAddrs, data)
	s.StockadeAdminURLs = append(s.StockadeAdminURLs, s.urlScheme()+admin)
	cmd := exec.Command(program, "router", "--id", name, "--http", data, "--ops", admin, "--gossip", gossip, "--join", gossipSeed)
	cmd.Env = append(cmd.Environ(), s.env...)
	if s.certs != nil {
		cmd.Args = append(cmd.Args, "--certs", filepath.Join(s.certs.dir, "router"))
	}
	if err := s.startProcess(name, cmd); err != nil {
		return err
	}
	return s.await(ctx, s.healthCheck(s.urlScheme()+admin+"/readyz?strict=1"))
}

// runCommand runs a command of Stockade against the admin port of a node with TLS, and discards its output.
func (s *Servers) runCommand(ctx context.Context, program string, node int, args ...string) error {
	cmd := exec.CommandContext(ctx, program, append(args, "--certs", s.certs.nodeDir(node), "--ops-url", s.StockadeAdminURLs[node])...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("stockade %s: %w: %s", strings.Join(args, " "), err, &stderr)
	}
	return nil
}

func nodeName(i int) string { return string(rune('a' + i)) }

// checkLeadersStable is a check for await. It succeeds once the leadership transfers that follow the first
// elections are done.
func (s *Servers) checkLeadersStable(ctx context.Context) error {
	var pending struct{ Operations []struct{ Kind, Node string } }
	err := s.getAdmin(ctx, "/v1/cluster/operations", &pending)
	if err == nil && len(pending.Operations) > 0 {
		err = fmt.Errorf("the cluster has pending operations: %v", pending.Operations)
	}
	return err
}

// getAdmin decodes a JSON document from the admin port of the first Stockade node.
func (s *Servers) getAdmin(ctx context.Context, path string, into any) error {
	body, err := s.readAdmin(ctx, path)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, into)
}

// readAdmin returns a document from the admin port of the first Stockade node.
func (s *Servers) readAdmin(ctx context.Context, path string) ([]byte, error) {
	status, body, err := sendHTTP(ctx, s.adminClient(), http.MethodGet, s.StockadeAdminURLs[0]+path, "", "")
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("GET %s: %d %s", path, status, body)
	}
	return body, err
}

// createSKU creates a SKU in the Stockade cluster.
func (s *Servers) createSKU(ctx context.Context, sku string, units int) error {
	status, body, err := sendHTTP(ctx, s.adminClient(), http.MethodPut, s.StockadeAdminURLs[0]+"/v1/skus/"+sku, "", fmt.Sprintf(`{"on_hand":%d}`, units))
	if err == nil && status != http.StatusCreated {
		err = fmt.Errorf("create SKU %s: %d %s", sku, status, body)
	}
	return err
}

// sendHTTP makes one HTTP request and returns the response's status and body. The idempotency key and the
// body may be empty.
func sendHTTP(
	ctx context.Context, client *http.Client, method, target, key, body string,
) (status int, response []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, method, target, strings.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	if key != "" {
		req.Header.Set("Idempotency-Key", key)
	}
	res, err := client.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer res.Body.Close()
	response, err = io.ReadAll(res.Body)
	return res.StatusCode, response, err
}

// stockadePeer reserves units with one HTTP request each, sent to the nodes in turn as a load balancer would.
//
// Like the clients of the other peers, it neither batches nor retries requests. When a request's context ends, net/http
// closes the connection, as a killed client does.
type stockadePeer struct {
	servers  *Servers
	client   *http.Client
	requests atomic.Uint64 // selects the next node
	sale     atomic.Int64  // number of sales so far, each of which has its own SKU
}

// stockadeIdleConns is the number of idle connections kept to each node. It exceeds the number of callers in any run.
const stockadeIdleConns = 256

func openStockade(ctx context.Context, s *Servers) (Peer, error) { return newStockadePeer(ctx, s), nil }

func newStockadePeer(ctx context.Context, s *Servers) *stockadePeer {
	p := &stockadePeer{servers: s, client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: stockadeIdleConns}}}
	context.AfterFunc(ctx, p.client.CloseIdleConnections)
	return p
}

func (p *stockadePeer) sku() string { return fmt.Sprint("sale-", p.sale.Load()) }

// nextNode returns the URL of the data port that gets the next request.
func (p *stockadePeer) nextNode() string {
	addrs := p.servers.StockadeAddrs
	return "http://" + addrs[p.requests.Add(1)%uint64(len(addrs))]
}

// ResetStock implements Peer. It creates a new SKU, so the reservations of earlier sales stay in the
// cluster until they expire.
func (p *stockadePeer) ResetStock(ctx context.Context, units int) error {
	p.sale.Add(1)
	return p.servers.createSKU(ctx, p.sku(), units)
}

// Reserve implements Peer. It derives the idempotency key from the order, and stores the order as the reservation's
// reference. The default TTL is ten minutes, the same as for the other peers whose reservations expire.
func (p *stockadePeer) Reserve(ctx context.Context, order string) (Outcome, error) {
	sku := p.sku()
	request := fmt.Sprintf(`{"sku":%q,"quantity":1,"reference":%q}`, sku, order)
	status, body, err := sendHTTP(ctx, p.client, http.MethodPost, p.nextNode()+"/v1/reservations", sku+":"+order, request)
	if err != nil {
		return 0, err
	}
	if status == http.StatusCreated {
		return Sold, nil
	}
	if status == http.StatusServiceUnavailable { // the request was not executed
		return Busy, nil
	}
	var problem struct{ Code string }
	if json.Unmarshal(body, &problem) == nil && problem.Code == "insufficient-stock" {
		return SoldOut, nil
	}
	return 0, fmt.Errorf("%w: %d %s", errUnexpectedResponse, status, body)
}

// connect opens a connection to a data port. ReadState cannot do that, because it uses the admin port.
func (p *stockadePeer) connect(ctx context.Context) error {
	_, _, err := sendHTTP(ctx, p.client, http.MethodGet, p.nextNode()+"/v1/skus/"+p.sku()+"/availability", "", "")
	return err
}

// ReadState implements Peer. It lists the open reservations, so a duplicate counts as a second unit of its order.
func (p *stockadePeer) ReadState(ctx context.Context) (StockState, error) {
	path := "/v1/skus/" + p.sku()
	var stock struct{ Available int }
	if err := p.servers.getAdmin(ctx, path+"?consistency=strong", &stock); err != nil {
		return StockState{}, err
	}
	count := StockState{Available: stock.Available, Orders: make(map[string]int)}
	for query := (url.Values{"limit": {"1000"}}); ; {
		var page struct {
			Data []struct {
				Reference string
				Lines     []struct{ Quantity int }
			}
			Next string `json:"next_cursor"`
		}
		if err := p.servers.getAdmin(ctx, path+"/reservations?"+query.Encode(), &page); err != nil {
			return StockState{}, err
		}
		for _, reservation := range page.Data {
			for _, line := range reservation.Lines {
				count.Orders[reservation.Reference] += line.Quantity
			}
		}
		if page.Next == "" {
			return count, nil
		}
		query.Set("cursor", page.Next)
	}
}
