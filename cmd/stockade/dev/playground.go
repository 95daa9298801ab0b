package dev

import (
	"context"
	"net/http"
	"time"
)

// reviveTime bounds the start of a node that was killed.
const reviveTime = 30 * time.Second

// playground lets the console that a node of a demo serves kill the other nodes, and bring them
// back.
func (c *cluster) playground(self int) http.Handler {
	change := func(do func(i int) error) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			for i := range c.nodes {
				if i == self || nodeID(i) != r.PathValue("node") {
					continue
				}
				if err := c.Hold(func() error { return do(i) }); err != nil {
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
	mux.HandleFunc("POST /v1/demo/{node}/kill", change(c.kill))
	mux.HandleFunc("POST /v1/demo/{node}/start", change(c.revive))
	return mux
}

func (c *cluster) kill(i int) error {
	if n := &c.nodes[i]; n.running != nil {
		c.Kill(n.running)
		n.running = nil
	}
	return nil
}

// revive starts a killed node again, at its addresses and with its data.
func (c *cluster) revive(i int) error {
	if c.nodes[i].running != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), reviveTime)
	defer cancel()
	if err := c.open(ctx, i); err != nil {
		return err
	}
	err := c.nodes[i].running.StartNode(ctx, c.initial...)
	if err != nil {
		_ = c.kill(i) // the first error matters more
	}
	return err
}
