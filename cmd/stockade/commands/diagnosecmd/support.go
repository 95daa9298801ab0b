package diagnosecmd

import (
	"archive/zip"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/doctor"
	"stockade/cmd/stockade/inspect"
	"stockade/cmd/stockade/settings"
	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
)

// NewSupportCommand returns the "stockade support" command.
func NewSupportCommand(build cli.VersionInfo) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "support",
		Short:   "Create a support bundle",
		GroupID: "use",
		Long: `Create a support bundle. The bundle is a ZIP file that contains:

  - The findings of "stockade doctor".
  - The view of the cluster, readiness, metrics and goroutine dump of each node and
    standalone router.
  - The most recent logs of the Stockade services on this machine.
  - With --data-dir, the output of "stockade inspect" and, if the node has stopped
    because of a fault, the reason.

The file missing.txt in the bundle lists everything that could not be collected.

The bundle contains no tokens, keys, certificates or inventory data. However, the
logs can contain SKUs, network addresses, and the IDs of buyers who were affected
by an admin action.`,
		Example: "  stockade support --ops-url https://10.0.0.1:8401 --data-dir /var/lib/stockade",
	}
	to := cmd.Flags().String("to", "", "`FILE` to write the bundle to (default: stockade-support-TIME.zip)")
	return cli.WithSettings(cmd, settings.ForClientCommands|settings.ForDoctor, func(cmd *cobra.Command, s settings.Values) error {
		client, err := admin.NewHTTPClient(s)
		if err != nil {
			return err
		}
		name := cmp.Or(*to, "stockade-support-"+time.Now().UTC().Format("20060102-150405")+".zip")
		file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		b := &supportBundle{zip: zip.NewWriter(file), client: client}
		b.addJSON("version.json", build, nil)
		b.addJSON("doctor.json", doctor.Examine(cmd.Context(), client, s.AdminURLs(), s.Text("data-dir")), nil)
		b.addNodeFiles(cmd.Context(), s.AdminURLs())
		b.addRouterFiles(cmd.Context(), s.AdminURLs())
		b.addLocalMachineFiles(cmd.Context(), s.Text("data-dir"))
		missing := strings.Join(b.missingFileNotes, "")
		b.addFile("missing.txt", []byte(missing), nil)
		if err := errors.Join(b.writeErr, b.zip.Close(), file.Close()); err != nil {
			return errors.Join(err, os.Remove(name))
		}
		fmt.Fprint(cmd.ErrOrStderr(), missing)
		_, err = fmt.Fprintln(cmd.OutOrStdout(), name)
		return err
	})
}

// supportBundle collects diagnostic files and writes them to a ZIP archive.
type supportBundle struct {
	zip              *zip.Writer
	client           *http.Client
	missingFileNotes []string // One line for each file that could not be collected.
	writeErr         error    // The first error from writing the archive.
}

// addFile adds a file to the bundle. If collectErr is not nil, it records the file as missing instead.
func (b *supportBundle) addFile(name string, content []byte, collectErr error) {
	if collectErr != nil {
		b.missingFileNotes = append(b.missingFileNotes, fmt.Sprintf("could not collect %s: %v\n", name, collectErr))
		return
	}
	w, err := b.zip.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: time.Now()})
	if err == nil {
		_, err = w.Write(content)
	}
	b.writeErr = cmp.Or(b.writeErr, err)
}

func (b *supportBundle) addJSON(name string, v any, collectErr error) {
	text, err := json.MarshalIndent(v, "", "  ")
	b.addFile(name, text, cmp.Or(collectErr, err))
}

func fetchPage(ctx context.Context, process *admin.Client, path string, query map[string]string) ([]byte, error) {
	const timeout = 5 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	body, err := process.Do(ctx, admin.Request{Method: http.MethodGet, Path: path, Query: query})
	if p, ok := errors.AsType[*admin.Problem](err); ok && path == "/readyz" {
		return p.RawBody, nil // The problem document explains why the node is not ready.
	}
	return body, err
}

// addNodeFiles adds the files of each node to the bundle. It gets the list of nodes from the first of urls that responds.
func (b *supportBundle) addNodeFiles(ctx context.Context, urls []string) {
	var c api.Cluster
	for _, base := range urls {
		body, err := fetchPage(ctx, admin.New(base, b.client), "/v1/cluster", nil)
		if err = cmp.Or(err, cli.DecodeResponse(body, &c)); err != nil {
			b.addFile(base, nil, err)
			continue
		}
		scheme, _, _ := strings.Cut(base, "//")
		for _, n := range c.Nodes {
			b.addProcessFiles(ctx, "nodes/"+filepath.Base(n.ID)+"/", admin.New(scheme+"//"+n.Ops, b.client))
		}
		return
	}
}

// addRouterFiles adds the files of each standalone router to the bundle.
func (b *supportBundle) addRouterFiles(ctx context.Context, urls []string) {
	for _, router := range doctor.FindRouters(ctx, b.client, urls) {
		// The ID can be an address, and some file systems allow no colon in a name.
		dir := "routers/" + strings.ReplaceAll(filepath.Base(router.ID), ":", "-") + "/"
		if router.Err != nil {
			b.addFile(dir, nil, router.Err)
			continue
		}
		b.addProcessFiles(ctx, dir, router.Client)
	}
}

// addProcessFiles adds the cluster view, readiness, metrics and goroutine dump of a node or a router to the bundle.
func (b *supportBundle) addProcessFiles(ctx context.Context, dir string, process *admin.Client) {
	body, err := fetchPage(ctx, process, "/v1/cluster", nil)
	b.addFile(dir+"cluster.json", body, err)
	if err != nil {
		return
	}
	body, err = fetchPage(ctx, process, "/readyz", map[string]string{"verbose": "1"})
	b.addFile(dir+"ready.json", body, err)
	body, err = fetchPage(ctx, process, "/metrics", nil)
	b.addFile(dir+"metrics.txt", body, err)
	// With debug=1, the dump omits function arguments, which could contain private data.
	body, err = fetchPage(ctx, process, "/debug/pprof/goroutine", map[string]string{"debug": "1"})
	b.addFile(dir+"goroutines.txt", body, cmp.Or(err, checkGoroutineDump(string(body))))
}

// checkGoroutineDump returns an error if a dump is truncated. The first line of a dump has the number of goroutines.
// Each stack starts with the number of goroutines that share it, and ends with an empty line.
func checkGoroutineDump(dump string) error {
	heading, stacks, _ := strings.Cut(dump, "\n")
	total, err := strconv.Atoi(strings.TrimPrefix(heading, "goroutine profile: total "))
	listed := 0
	for stack := range strings.SplitSeq(stacks, "\n\n") {
		number, _, _ := strings.Cut(stack, " ")
		goroutines, _ := strconv.Atoi(number)
		listed += goroutines
	}
	if err != nil || listed != total || !strings.HasSuffix(stacks, "\n\n") {
		return errors.New("the response ended early")
	}
	return nil
}

// addLocalMachineFiles adds this machine's Stockade logs to the bundle. If dataDir is set, it also adds a summary of
// the data directory and the node's fault report.
func (b *supportBundle) addLocalMachineFiles(ctx context.Context, dataDir string) {
	log, err := exec.CommandContext(ctx, "journalctl", "--unit", "stockade*", "--lines", "100000", "--output", "short-iso", "--quiet").Output()
	if err != nil || len(log) == 0 {
		err = errors.New("journalctl returned no Stockade logs for this user")
	}
	b.addFile("log.txt", log, err)
	if dataDir == "" {
		b.addFile("inspect.json", nil, errors.New("--data-dir was not given"))
		return
	}
	contents, err := inspect.Read(dataDir, false, false)
	b.addJSON("inspect.json", contents, err)
	if f := clusterconfig.LoadFault(dataDir); f != nil {
		b.addJSON(clusterconfig.FaultFile, f, nil)
	}
}
