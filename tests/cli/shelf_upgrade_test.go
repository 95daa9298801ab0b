package cli

// This part of the shelf test starts with a cluster of the previous format, and finalizes its upgrade. Its rules are:
//   - The retry of a request from before the finalization changes nothing.
//   - A stored allocation is shown until its time, and then returns its unsold units, in either format.

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"stockade/allocator"
	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/dev"
	"stockade/cmd/stockade/server"
	"stockade/cmd/stockade/settings"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/memnet"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/shard"
	"stockade/shard/cluster/clusterconfig"
)

// startShelfClusterOfPreviousFormat starts a node in its rollback window, with the clock of "stockade dev". That command
// itself has the clock only for a new cluster, which gets the newest format.
func startShelfClusterOfPreviousFormat(t *testing.T, activeShards int) (*shelfCluster, *shard.Node) {
	started := make(chan *shard.Node, 1)
	program := func(ctx context.Context, args []string, _, stderr io.Writer) int {
		cmd := cli.WithSettings(&cobra.Command{}, settings.ForNode, func(_ *cobra.Command, s settings.Values) error {
			return runNodeOfPreviousFormat(ctx, s, stderr, started)
		})
		cmd.SetArgs(args)
		cmd.SetErr(stderr)
		if cmd.ExecuteContext(ctx) != nil {
			return exitError
		}
		return exitOK
	}
	args := clitest.WithFreePortFlags("--id", "a", "--data-dir", filepath.Join(t.TempDir(), "data"),
		"--shards", "2", "--in-use", strconv.Itoa(activeShards))
	running := startProgram(t, program, args...)
	return &shelfCluster{runningCommand: running, t: t, levels: map[string]shelfLevels{}, isBeforeUpgrade: true}, <-started
}

func runNodeOfPreviousFormat(ctx context.Context, s settings.Values, log io.Writer, started chan<- *shard.Node) error {
	process := server.NewProcess(s, "test", log)
	start := func(ctx context.Context) error {
		service, err := process.OpenNode(ctx, s)
		if err != nil {
			return err
		}
		self := clusterconfig.Peer{ID: "a", Addr: service.Addresses.Peer}
		if err := formClusterOfPreviousFormat(ctx, s, self); err != nil {
			return err
		}
		clock := dev.NewClock()
		service.Dev.Clock = clock
		if err := service.StartNode(ctx, self); err != nil {
			return err
		}
		clock.AddNode(0, service.Node())
		started <- service.Node()
		return nil
	}
	return process.Run(ctx, start, func(context.Context) error { return nil })
}

// formClusterOfPreviousFormat stores the configuration of a cluster with one node.
func formClusterOfPreviousFormat(ctx context.Context, s settings.Values, self clusterconfig.Peer) error {
	cfg := shard.DefaultConfig().Config
	cfg.NewestFormat = format.OldestServed
	cfg.NodeID = self.ID
	cfg.InitialPeers = []clusterconfig.Peer{self}
	cfg.DataDir = s.Text("data-dir")
	cfg.Shards, cfg.InUse = s.Int("shards"), s.Int("in-use")
	manager, err := clusterconfig.Open(ctx, cfg, memnet.New().Host("a"), slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	defer manager.Close()
	_, err = manager.FormOrJoin(ctx)
	return err
}

// finalizeUpgrade finalizes the upgrade between a resume and its retry, which must not end a later pause.
func (s *shelfSimulation) finalizeUpgrade() {
	const sku = "paused"
	s.cluster.create(sku, 10)
	resume := newSKURequest("resume", sku)
	resume.key = "resume"
	s.expectCode(sku, resume, "")
	s.expectCode(sku, newSKURequest("pause", sku), "")

	s.mustRun("cluster", "upgrade", "--yes")
	s.cluster.isBeforeUpgrade = false
	// An idle shard adopts the new rules within a second, and previews follow the old ones until then. This write reaches every shard.
	emptyShipment := newSKURequest("ship", sku)
	emptyShipment.set("sold_before", formatPaperTime(s.now))
	s.expectNoChange(sku, emptyShipment, "")

	s.expectNoChange(sku, resume, "")
	if !s.cluster.readSKU(sku).Paused {
		s.failf(sku, "the retry of a resume has ended a later pause, want a replay")
	}
}

// These are the units of each shelfAllocation.
const (
	unitsBeforeAllocation = 10
	allocatedUnits        = 4
	soldAllocatedUnits    = 1
)

// shelfAllocation is a temporary allocation to the shelf of a partner, who has sold some of its units.
type shelfAllocation struct {
	source, partner string
	backAt          time.Time
}

// storeAllocation stores an allocation that ends during the given shift from now. The API no longer creates one, so it sends
// the ledger's command, as earlier releases did.
func (s *shelfSimulation) storeAllocation(node *shard.Node, shift int) *shelfAllocation {
	a := &shelfAllocation{
		source: s.shops[0].nextName("source"), partner: s.shops[0].nextName("partner"),
		backAt: s.now.Add(time.Duration(shift)*shiftDuration - officeDuration),
	}
	s.cluster.create(a.source, unitsBeforeAllocation)
	s.cluster.create(a.partner, 0)
	anchorOf := func(sku string) allocator.ShardID {
		return allocator.AnchorShard(allocator.SKU(sku), node.Cluster().AnchorShards())
	}
	partner, err := node.Dispatcher().ReadBucket(s.t.Context(), anchorOf(a.partner), allocator.SKU(a.partner), true)
	if err != nil {
		s.t.Fatal(err)
	}
	move := &allocator.MoveStock{
		SKU: allocator.SKU(a.source), To: partner.SKU, Policy: partner.Policy,
		Quantity: allocatedUnits, BackAt: allocator.Millis(a.backAt.UnixMilli()),
	}
	node.Dispatcher().ProposeAndWait(s.t.Context(), anchorOf(a.source), move.AppendTo(nil)) // checkAllocation reports a failure.
	s.cluster.readLevels(a.source, a.partner)

	s.cluster.sell(a.partner, []api.Line{{SKU: a.partner, Quantity: soldAllocatedUnits}})
	s.checkAllocation(a)
	return a
}

// checkAllocation compares the stock of both SKUs with their shelves, and reports whether the allocation has ended.
func (s *shelfSimulation) checkAllocation(a *shelfAllocation) (hasEnded bool) {
	hasEnded = s.now.After(a.backAt)
	var atPartner int64 = allocatedUnits
	if hasEnded {
		atPartner = soldAllocatedUnits
		await.Eventually(s.t, "the allocation to "+a.partner+" has ended", func() error {
			if left := s.cluster.readSKU(a.partner).Borrowed; len(left) > 0 {
				return fmt.Errorf("the SKU still has %+v", left)
			}
			return nil
		})
	} else if shown := s.tryToRun("sku", "get", a.partner, "--strong").Stdout; !strings.Contains(shown, "from "+a.source) {
		s.failf(a.partner, "the command shows %q, want the allocation from %s", shown, a.source)
	}
	s.cluster.readLevels(a.source, a.partner)
	s.checkLevels(a.source, "the shelf", shelfLevels{"on_hand": unitsBeforeAllocation - atPartner, "committed": 0})
	s.checkLevels(a.partner, "the shelf", shelfLevels{"on_hand": atPartner, "committed": soldAllocatedUnits})
	return hasEnded
}
