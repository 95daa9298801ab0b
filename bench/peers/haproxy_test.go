package peers

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// startHAProxy starts the supplied configuration in front of the nodes, and returns the address of its TLS frontend.
func (c *cluster) startHAProxy() string {
	ports, err := freePorts(2)
	c.must(err)
	frontend := "127.0.0.1:" + ports[0]
	identity := filepath.Join(c.dir, "haproxy.pem")
	c.must(os.Symlink(c.Servers.certs.file(0, "tls.crt"), identity))
	c.must(os.Symlink(c.Servers.certs.file(0, "tls.key"), identity+".key"))
	supplied, err := os.ReadFile("../../deploy/haproxy/haproxy.cfg")
	c.must(err)
	config := strings.NewReplacer(
		"127.0.0.1:8480", frontend+" ssl crt "+identity,
		"127.0.0.1:8405", "127.0.0.1:"+ports[1],
		"/etc/haproxy/ca.crt", c.Servers.certs.file(0, "ca.crt"),
		"/dev/log", "stderr",
	).Replace(c.withNodesAsServers(string(supplied)))
	path := filepath.Join(c.dir, "haproxy.cfg")
	c.must(os.WriteFile(path, []byte(config), 0o600))
	c.must(c.startProcess("haproxy", exec.Command("haproxy", "-db", "-f", path)))
	c.must(c.await(c.Context(), func(ctx context.Context) error {
		status, _, err := sendHTTP(ctx, c.adminClient(), http.MethodGet, "https://"+frontend+"/v1/skus/any/availability", "", "")
		if err == nil && status != http.StatusUnauthorized {
			err = fmt.Errorf("a request without a token got status %d, expected 401", status)
		}
		return err
	}))
	return frontend
}

// withNodesAsServers replaces the example servers of an HAProxy configuration with the cluster's nodes.
func (c *cluster) withNodesAsServers(config string) string {
	var adapted strings.Builder
	for line := range strings.Lines(config) {
		switch directive := strings.TrimSpace(line); {
		case strings.HasPrefix(directive, "server r1"):
			for i, addr := range c.StockadeAddrs {
				adminPort := portOf(strings.TrimPrefix(c.StockadeAdminURLs[i], "https://"))
				adapted.WriteString(strings.NewReplacer("r1", nodeName(i), "127.0.0.1:8500", addr, "8501", adminPort).Replace(line))
			}
		case !strings.HasPrefix(directive, "server r2"):
			adapted.WriteString(line)
		}
	}
	return adapted.String()
}
