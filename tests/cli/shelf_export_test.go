package cli

// This part of the shelf test runs an exporter that writes to files, disturbs it, and damages copies of its files.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
)

const markerSKU = "marker"

type shelfExporter struct {
	t        *testing.T
	cluster  *shelfCluster
	path     string
	rotated  []string
	stop     func()
	catchUps int
}

func startShelfExporter(t *testing.T, cluster *shelfCluster) *shelfExporter {
	e := &shelfExporter{t: t, cluster: cluster, path: filepath.Join(t.TempDir(), "events.jsonl")}
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, cluster.addrs.Ops, "/v1/skus/"+markerSKU, "", map[string]any{"on_hand": 100_000})
	e.start()
	t.Cleanup(func() { e.stop() })
	return e
}

func (e *shelfExporter) start() {
	ctx, cancel := context.WithCancel(e.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		run(ctx, []string{"events", "--to", e.path, "--after", "oldest", "--target", "http://" + e.cluster.addrs.HTTP}, io.Discard, io.Discard)
	})
	e.stop = func() {
		cancel()
		running.Wait()
	}
}

// catchUp waits until the files have all events so far. Each shard's events are in order, so it reserves markerSKU for enough
// buyers to reach every shard, and waits for those reservations.
func (e *shelfExporter) catchUp() {
	const buyers = 32
	key := fmt.Sprint("marker-", e.catchUps)
	e.catchUps++
	var ids []string
	for buyer := range buyers {
		request := api.ReserveRequest{SKU: markerSKU, Quantity: 1, BuyerID: fmt.Sprint("buyer-", buyer)}
		var reservation api.Reservation
		apitest.MustCall(e.t, http.StatusCreated, http.MethodPost, e.cluster.addrs.HTTP, "/v1/reservations", key, request).Decode(e.t, &reservation)
		ids = append(ids, reservation.ID)
	}
	await.Eventually(e.t, "the exporter has caught up", func() error {
		content := strings.Join(e.contents(), "")
		if i := slices.IndexFunc(ids, func(id string) bool { return !strings.Contains(content, id) }); i >= 0 {
			return fmt.Errorf("the files lack %s", ids[i])
		}
		return nil
	})
}

// contents returns the content of each file, oldest first.
func (e *shelfExporter) contents() (files []string) {
	for _, path := range append(slices.Clone(e.rotated), e.path) {
		content, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			e.t.Fatal(err)
		}
		files = append(files, string(content))
	}
	return files
}

func (e *shelfExporter) rotate() {
	name := fmt.Sprintf("%s.%d", e.path, len(e.rotated)+1)
	if err := os.Rename(e.path, name); err == nil {
		e.rotated = append(e.rotated, name)
	} else if !errors.Is(err, os.ErrNotExist) {
		e.t.Fatal(err)
	}
}

// rewrite changes a file, if it exists.
func (e *shelfExporter) rewrite(path string, change func(content string) string) {
	content, err := os.ReadFile(path)
	if err == nil {
		err = os.WriteFile(path, []byte(change(string(content))), 0o600)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		e.t.Fatal(err)
	}
}

func (e *shelfExporter) restart() {
	e.stop()
	e.start()
}

// kill leaves the incomplete line of a process that was killed during a write.
func (e *shelfExporter) kill() {
	e.stop()
	e.rewrite(e.path, func(content string) string { return content + `{"cursor":"AQ` })
	e.start()
}

var linkFields = regexp.MustCompile(`,"(previous_cursor|link)":"[^"]*"`)

// upgrade turns the output so far into that of a release without links. Spaces keep the size, which the checkpoint has.
func (e *shelfExporter) upgrade() {
	removeLinks := func(content string) string {
		return linkFields.ReplaceAllStringFunc(content, func(field string) string { return strings.Repeat(" ", len(field)) })
	}
	e.stop()
	for _, path := range append(slices.Clone(e.rotated), e.path, e.path+".cursor") {
		e.rewrite(path, removeLinks)
	}
	e.start()
}

// damageFiles removes, shortens, repeats or takes a line from one or two files. It then cuts all files into pieces or not,
// and shuffles them.
func damageFiles(rnd *rand.Rand, files []string) []string {
	files = slices.Clone(files)
	for range 1 + rnd.IntN(2) {
		i := rnd.IntN(len(files))
		start := files[i][:rnd.IntN(len(files[i])+1)]
		switch rnd.IntN(4) {
		case 0:
			files[i] = ""
		case 1:
			files[i] = start
		case 2:
			files[i] = withoutLine(files[i], strings.Count(start, "\n"))
		default:
			files = append(files, start)
		}
	}
	if rnd.IntN(2) == 0 {
		files = cutIntoPieces(rnd, files)
	}
	rnd.Shuffle(len(files), func(i, j int) { files[i], files[j] = files[j], files[i] })
	return files
}

func withoutLine(content string, index int) string {
	return strings.Join(slices.Delete(strings.SplitAfter(content, "\n"), index, index+1), "")
}

// cutIntoPieces cuts files between their lines, as a log shipper does.
func cutIntoPieces(rnd *rand.Rand, files []string) (pieces []string) {
	const maxLinesPerPiece = 30
	for _, content := range files {
		for lines := range slices.Chunk(slices.Collect(strings.Lines(content)), 1+rnd.IntN(maxLinesPerPiece)) {
			pieces = append(pieces, strings.Join(lines, ""))
		}
	}
	return pieces
}

// eventTimes returns the time of each complete line, by its event ID.
func eventTimes(files []string) map[string]api.Time {
	times := make(map[string]api.Time)
	for _, content := range files {
		for line := range strings.Lines(content) {
			var e api.Event
			if json.Unmarshal([]byte(line), &e) == nil {
				times[e.ID] = e.Timestamp
			}
		}
	}
	return times
}
