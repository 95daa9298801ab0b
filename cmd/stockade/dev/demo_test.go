package dev

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/server"
	"stockade/internal/testutil/simtime"
)

// returningNode fails its first request like a killed node, and then requires a token.
type returningNode struct{ isUp bool }

func (n *returningNode) RoundTrip(*http.Request) (*http.Response, error) {
	if !n.isUp {
		n.isUp = true
		return nil, errors.New("connection refused")
	}
	body := io.NopCloser(strings.NewReader(`{"code":"unauthorized","status":401}`))
	return &http.Response{StatusCode: http.StatusUnauthorized, Body: body}, nil
}

func TestDemoWaitsForAKilledNodeAndStopsWithoutAToken(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := &cluster{
			Process:        &server.Process{Log: slog.New(slog.DiscardHandler)},
			firstNodeAdmin: admin.New("http://n1", &http.Client{Transport: new(returningNode)}),
		}
		hasStopped := false
		d := demo{cluster: c, stop: func() { hasStopped = true }}
		d.ensureSKU(t.Context(), "mug", 1)
		if !hasStopped {
			t.Error("ensureSKU returned without stopping the demo, want it to retry and then stop at the 401")
		}
	})
}
