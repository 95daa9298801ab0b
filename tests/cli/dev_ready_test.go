package cli

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/pauses"
	"stockade/internal/testutil/suite"
	"stockade/tests/harness/apitest"
)

// TestDevIsReadyAfterItsSeeds uses so many seeds that a probe arrives while they are being created.
func TestDevIsReadyAfterItsSeeds(t *testing.T) {
	suite.Require(t, suite.Slow)
	pauses.SkipRealCluster(t)
	const seeds = 100
	// The address must be known before the address file exists. No other test takes a port on a random address.
	listener, err := net.Listen("tcp", clitest.RandomLoopbackPrefix()+"1:0")
	if err != nil {
		t.Skipf("needs a second loopback address: %v", err)
	}
	ops := listener.Addr().String()
	listener.Close()
	args := []string{"dev", "--nodes", "1", "--http", "127.0.0.1:0", "--ops", ops}
	for i := range seeds {
		args = append(args, "--seed", fmt.Sprintf("sku-%d=1", i+1))
	}
	ctx, stop := context.WithCancel(t.Context())
	exited := make(chan int)
	go func() { exited <- run(ctx, args, io.Discard, io.Discard) }()
	defer func() {
		stop()
		<-exited
	}()

	await.Eventually(t, "readiness", func() error {
		response, err := apitest.Call(http.MethodGet, ops, "/readyz", "", nil)
		if err == nil && response.Status != http.StatusOK {
			return fmt.Errorf("got status %d, want 200", response.Status)
		}
		return err
	})
	apitest.MustCall(t, http.StatusOK, http.MethodGet, ops, fmt.Sprintf("/v1/skus/sku-%d", seeds), "", nil)
}
