package clients

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// sampleLanguage says how to run the samples in the README of one client.
type sampleLanguage struct {
	dir     string // The directory of the README, relative to clientsDir.
	word    string // The language of the code blocks.
	file    string
	command string // DIR stands for the directory of the file, and MODULE for the root of this repository.
	payment string // A statement that prints "payment".
}

var sampleLanguages = map[string]sampleLanguage{
	"go":         {".", "go", "sample.go", `go run -C "MODULE" "DIR/sample.go"`, `fmt.Println("payment")`},
	"typescript": {"typescript", "js", "sample.mjs", "node sample.mjs", `console.log('payment')`},
	"python":     {"python", "python", "sample.py", "python/bin/python sample.py", `print("payment")`},
	"php":        {"php", "php", "sample.php", "php -d display_errors=stderr sample.php", `echo "payment\n";`},
}

// goFragmentProgram turns the Go samples that are not whole programs into one.
const goFragmentProgram = `package main

import ("context"; "fmt"; "log"; "stockade/router/api"; "stockade/router/client")

var _, _, _ = fmt.Print, log.Print, api.KindRejected

func main() {
	ctx := context.Background()
	stockade, _ := client.New(client.Config{Nodes: []string{"127.0.0.1:8400"}})
	defer stockade.Close()
	%s
}`

const sampleUnits = 10

var paymentComment = regexp.MustCompile(`(//|#) Authorize the payment here.*`)

// sampleRun runs the samples of one language against a node.
type sampleRun struct {
	*proctest.ShellDir
	language sampleLanguage
	node     *proctest.Process
}

// runReadmeSamples runs each sample in a client's README twice, and checks its output and its effect on the stock.
func runReadmeSamples(f *proctest.ShellDir, node *proctest.Process, name string) {
	language, ok := sampleLanguages[name]
	if !ok {
		return
	}
	r := sampleRun{ShellDir: f, language: language, node: node}
	samples := testfile.CodeBlocks(f.T, filepath.Join(clientsDir, language.dir, "README.md"), language.word)
	r.checkCheckout(samples[0], "checkout-"+name)

	sku := "sample-" + name
	proctest.CreateSKU(f.T, node, sku, sampleUnits)
	const event = `reservation\.\w+ r-\w+\n`
	want := `^(confirmed\n\S+-gift reserved\n\S+-pallet rejected insufficient-stock\n` + event + `){2}$`
	wantAvailable := int64(sampleUnits - 2)
	if name == "go" { // Its README has a restock instead of a batch.
		want = `^(confirmed\n` + event + `){2}$`
		wantAvailable = sampleUnits - 1 + 50
	}
	output := ""
	for range 2 {
		for _, sample := range samples[1:] {
			output += r.runSample(sample, sku)
		}
	}
	if !regexp.MustCompile(want).MatchString(output) {
		f.T.Errorf("the other samples printed %q, want %s", output, want)
	}
	expectSampleStock(f.T, node, sku, wantAvailable)
}

// checkCheckout checks that a checkout sample takes one payment in two runs, and ends the order only for a rejection.
func (r sampleRun) checkCheckout(sample, sku string) {
	sample = paymentComment.ReplaceAllLiteralString(sample, r.language.payment)
	// A shard remembers for a second that a SKU does not exist, so the later runs use another SKU.
	if got := r.runSample(sample, sku+"-missing"); got != "crashed\n" {
		r.T.Errorf("%s: in a cluster without the SKU, the sample printed %q, want it to keep the order", sku, got)
	}
	proctest.CreateSKU(r.T, r.node, sku, 0)
	if got := r.runSample(sample, sku); !strings.HasPrefix(got, "the order has failed:") {
		r.T.Errorf("%s: without stock, the sample printed %q, want a failed order", sku, got)
	}
	restock := api.RestockRequest{Quantity: sampleUnits}
	apitest.MustCall(r.T, http.StatusOK, http.MethodPost, r.node.Ops, "/v1/skus/"+sku+"/restock", sku, restock)
	const want = "payment\nconfirmed\nalready confirmed\n"
	if got := r.runSample(sample, sku) + r.runSample(sample, sku); got != want {
		r.T.Errorf("%s: two runs printed %q, want %q", sku, got, want)
	}
	expectSampleStock(r.T, r.node, sku, sampleUnits-2)
}

// runSample runs a sample with its own SKU and keys, and returns its output. That ends with "crashed" after a failure.
func (r sampleRun) runSample(sample, sku string) string {
	if r.language.word == "go" && !strings.HasPrefix(sample, "package") {
		sample = fmt.Sprintf(goFragmentProgram, sample)
	}
	sample = strings.NewReplacer("127.0.0.1:8400", r.node.HTTP, "127.0.0.1:8401", r.node.Ops, "demo", sku, "order-4711", sku).Replace(sample)
	if err := os.WriteFile(filepath.Join(r.Dir, r.language.file), []byte(sample), 0o600); err != nil {
		r.T.Fatal(err)
	}
	module, err := filepath.Abs("../..")
	if err != nil {
		r.T.Fatal(err)
	}
	command := strings.NewReplacer("MODULE", module, "DIR", r.Dir).Replace(r.language.command)
	output := string(r.Run(command+" 2>stderr || echo crashed", nil))
	if stderr := testfile.Read(r.T, filepath.Join(r.Dir, "stderr")); stderr != "" {
		r.T.Logf("standard error of the sample for %s:\n%s", sku, stderr)
	}
	return output
}

// TestQuickTourTwice repeats the requests in the README's tour, which must sell their two units once.
func TestQuickTourTwice(t *testing.T) {
	t.Parallel()
	needClients(t)
	node := proctest.StartDev(t, "--nodes", "1")
	proctest.CreateSKU(t, node, "mug", sampleUnits)
	script := ""
	for _, block := range testfile.CodeBlocks(t, "../../README.md", "sh") {
		if strings.Contains(block, "curl ") {
			script += strings.ReplaceAll(block, "127.0.0.1:8400", node.HTTP)
		}
	}
	(&proctest.ShellDir{T: t, Dir: t.TempDir()}).Run(script+script, nil)
	expectSampleStock(t, node, "mug", sampleUnits-2)
}

// expectSampleStock checks the units of a SKU that are neither reserved nor sold.
func expectSampleStock(t *testing.T, node *proctest.Process, sku string, want int64) {
	t.Helper()
	var stock api.SKU
	apitest.MustCall(t, http.StatusOK, http.MethodGet, node.Ops, "/v1/skus/"+sku+"?consistency=strong", "", nil).Decode(t, &stock)
	if left := stock.OnHand - stock.Reserved - stock.Committed; left != want {
		t.Errorf("%d units of %s are left, want %d", left, sku, want)
	}
}
