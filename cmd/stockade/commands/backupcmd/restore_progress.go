package backupcmd

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/internal/sleep"
	"stockade/router/api"
)

// restorePollInterval is how often "stockade restore" asks for the progress of the restore.
const restorePollInterval = 2 * time.Second

// showRestoreProgress prints a line whenever the progress of a restore has changed. Its goroutine runs until stop is
// called.
func showRestoreProgress(ctx context.Context, w io.Writer, client *admin.Client) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var polling sync.WaitGroup
	polling.Go(func() {
		var shown api.RestoreProgress
		for sleep.For(ctx, restorePollInterval) {
			if progress := fetchRestoreProgress(ctx, client); progress != nil && *progress != shown {
				shown = *progress
				fmt.Fprintln(w, describeRestoreProgress(shown))
			}
		}
	})
	return func() {
		cancel()
		polling.Wait()
	}
}

// fetchRestoreProgress returns nil if the node reports no progress. It ignores errors, because the restore request
// reports those that matter.
func fetchRestoreProgress(ctx context.Context, client *admin.Client) *api.RestoreProgress {
	var pending api.Operations
	if body, err := client.Do(ctx, admin.Request{Method: http.MethodGet, Path: "/v1/cluster/operations"}); err == nil {
		_ = cli.DecodeResponse(body, &pending)
	}
	return pending.Restore
}

func describeRestoreProgress(p api.RestoreProgress) string {
	switch p.Phase {
	case "verifying":
		return fmt.Sprintf("Verifying the backup: %d%%", p.Percent)
	case "loading":
		return "Loading the copied data into memory"
	}
	return fmt.Sprintf("Copying the backup to the replicas: %d%%", p.Percent)
}
