package clients

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"stockade/tests/harness/proctest"
)

// streamScripts read a snapshot from the nodes in NODES, and print the ID of each event. When they receive the event
// "second-0", they request /consuming from the last node.
var streamScripts = map[string]struct{ command, script string }{
	"typescript": {"node --input-type=module -", `
import { Stockade } from './stockade.cjs'
const nodes = process.env.NODES.split(',')
for await (const event of new Stockade(nodes).watch({ after: '0' })) {
  if (event.id === 'second-0') await fetch(nodes.at(-1) + '/consuming')
  console.log(event.id)
  if (event.id === 'change') process.exit(0)
}`},
	"python": {"python3 -B -", `
import os, urllib.request, stockade
nodes = os.environ["NODES"].split(",")
for event in stockade.Stockade(nodes).watch(after="0"):
    if event["id"] == "second-0":
        urllib.request.urlopen(nodes[-1] + "/consuming")
    print(event["id"])
    if event["id"] == "change":
        break`},
	"php": {"php", `<?php
require 'src/Client.php';
require 'src/Stockade.php';
require 'src/StockadeError.php';
$nodes = explode(',', getenv('NODES'));
foreach ((new Stockade\Stockade($nodes))->watch('0') as $event) {
    if ($event['id'] === 'second-0') {
        file_get_contents(end($nodes) . '/consuming');
    }
    echo $event['id'], "\n";
    if ($event['id'] === 'change') {
        break;
    }
}`},
}

// TestClientsFinishInterruptedSnapshot lets the first node end its stream during a snapshot, and the second node reject
// the stream, as nodes do that are cut off. The client must move to the third node, and download the snapshot before
// its consumer gets the first event.
func TestClientsFinishInterruptedSnapshot(t *testing.T) {
	t.Parallel()
	needClients(t)
	// The snapshot is larger than the buffers of a connection, so the node can send all of it only if the client reads.
	const snapshotEvents = 600
	padding := strings.Repeat(" ", 64<<10)
	for language, client := range streamScripts {
		var isSent, wasSentFirst atomic.Bool
		var urls []string
		for _, serveStream := range []func(http.ResponseWriter){
			func(w http.ResponseWriter) { fmt.Fprintln(w, `{"cursor":"0","id":"first-0","type":"sku.present"}`) },
			func(w http.ResponseWriter) { w.WriteHeader(http.StatusServiceUnavailable) },
			func(w http.ResponseWriter) {
				for i := range snapshotEvents {
					fmt.Fprintf(w, `{"cursor":"0","id":"second-%d","type":"sku.present"}%s`+"\n", i, padding)
					fmt.Fprintln(w, `{"cursor":"0","behind_since":"2026-01-01T00:00:00.000Z"}`)
				}
				isSent.Store(true)
				fmt.Fprintln(w, `{"cursor":"c1"}`)
				fmt.Fprintln(w, `{"cursor":"c2","id":"change","type":"sku.low"}`)
			},
		} {
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch r.URL.Path {
				case "/v1/events":
					serveStream(w)
				case "/consuming":
					wasSentFirst.Store(isSent.Load())
				}
			}))
			defer node.Close()
			urls = append(urls, node.URL)
		}
		tempDir := t.TempDir()
		shell := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, language), Env: []string{"NODES=" + strings.Join(urls, ","), "TMPDIR=" + tempDir}}
		got := string(shell.Run(client.command, []byte(client.script)))
		want := "first-0\n"
		for i := range snapshotEvents {
			want += fmt.Sprintf("second-%d\n", i)
		}
		if got != want+"change\n" || !wasSentFirst.Load() {
			t.Errorf("%s: received %d events, downloaded first: %t; want %d in order, downloaded first", language, strings.Count(got, "\n"), wasSentFirst.Load(), snapshotEvents+2)
		}
		if files, _ := os.ReadDir(tempDir); len(files) > 0 {
			t.Errorf("%s: the client left the file %s, want none", language, files[0].Name())
		}
	}
}
