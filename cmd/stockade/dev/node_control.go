package dev

import (
	"context"
	"net/http"
	"time"
)

// restartTimeout limits how long the restart of a killed node may take.
const restartTimeout = 30 * time.Second

// nodeControlHandler returns the HTTP handler through which the demo console on node self kills and restarts the
// other nodes.
func (c *cluster) nodeControlHandler(self int) http.Handler {
	change := func(do func(i int) error) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			for i := range c.nodes {
				if i == self || nodeID(i) != r.PathValue("node") {
					continue
				}
				if err := c.WithShutdownBlocked(func() error { return do(i) }); err != nil {
					http.Error(w, err.Error(), http.StatusConflict)
					return
				}
				w.WriteHeader(http.StatusNoContent)
				return
			}
			http.Error(w, "the node does not exist, or it is the node that serves this console", http.StatusNotFound)
		}
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/demo/{node}/kill", change(c.killNode))
	mux.HandleFunc("POST /v1/demo/{node}/start", change(c.restartNode))
	return mux
}

func (c *cluster) killNode(i int) error {
	if n := &c.nodes[i]; n.service != nil {
		c.clock.removeNode(i)
		c.KillService(n.service)
		n.service = nil
	}
	return nil
}

// restartNode restarts a killed node with its previous addresses and data.
func (c *cluster) restartNode(i int) error {
	if c.nodes[i].service != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), restartTimeout)
	defer cancel()
	if err := c.openNodePorts(ctx, i); err != nil {
		return err
	}
	err := c.startNode(ctx, i)
	if err != nil {
		_ = c.killNode(i) // The start error matters more.
	}
	return err
}
