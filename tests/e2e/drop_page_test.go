package e2e

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/pgtest"
	"stockade/internal/testutil/testfile"
	"stockade/tests/harness/proctest"
)

// TestDropPage follows docs/selling/one-drop.md with the script of "make drop", and buys two pairs in the example shop.
func TestDropPage(t *testing.T) {
	t.Parallel()
	dropBinary(t)
	pgtest.RequireInstallation(t)
	var output clitest.SyncBuffer
	script := exec.Command(proctest.RepositoryRoot+"/examples/drop/run.sh", proctest.BinDir)
	script.Env = append(os.Environ(), "STOCKADE_HTTP=127.0.0.1:0", "STOCKADE_OPS=127.0.0.1:0", "SHOP_LISTEN=127.0.0.1:0")
	script.Stdout, script.Stderr = &output, &output
	if err := script.Start(); err != nil {
		t.Fatal(err)
	}
	stop := sync.OnceValue(func() error { return errors.Join(script.Process.Signal(syscall.SIGTERM), script.Wait()) })
	t.Cleanup(func() { _ = stop() })
	var shop string
	await.EventuallyWithin(t, "the example starts", 3*clitest.Timeout, func() error {
		match := regexp.MustCompile(`The shop is at (\S+)\n`).FindStringSubmatch(output.String())
		if match == nil || !strings.Contains(output.String(), "drop.env") {
			return fmt.Errorf("the output is %q", output.String())
		}
		shop = match[1]
		return nil
	})

	page := proctest.RepositoryRoot + "/docs/selling/one-drop.md"
	commands, results := testfile.CodeBlocks(t, page, "sh"), testfile.CodeBlocks(t, page, "text")
	if len(commands) != 4 || len(results) != 4 {
		t.Fatalf("the page has %d blocks of commands and %d of output, want 4 of each", len(commands), len(results))
	}
	for i, block := range commands {
		shell := exec.Command("sh", "-ec", ". bin/drop.env\n"+block)
		shell.Dir = filepath.Dir(proctest.BinDir)
		if out, err := shell.CombinedOutput(); err != nil || !strings.HasSuffix(string(out), results[i]) {
			t.Fatalf("%sreturned %v and\n%swant it to end with\n%s", block, err, out, results[i])
		}
		if i == 0 {
			buyTwoPairs(t, shop)
		}
	}

	if err := stop(); err != nil {
		t.Errorf("stopping the example returned %v: %s", err, output.String())
	}
	dataDir := regexp.MustCompile(`PGHOST=(\S+)`).FindStringSubmatch(testfile.Read(t, proctest.BinDir+"/drop.env"))[1]
	if _, err := os.Stat(dataDir); err == nil {
		t.Errorf("%s still exists after the example has stopped", dataDir)
	}
}

// buyTwoPairs submits the forms of the example shop as a browser does.
func buyTwoPairs(t *testing.T, shop string) {
	t.Helper()
	checkout, page := submitShopForm(t, shop+"/checkouts", "Your cart is reserved",
		url.Values{"order": {"1"}, "buyer": {"ann"}, "sku": {"shoe-42"}, "quantity": {"2"}})
	payment := url.Values{"card": {"good"}}
	for _, field := range regexp.MustCompile(`type="hidden" name="(\w+)" value="([^"]*)"`).FindAllStringSubmatch(page, -1) {
		payment.Set(field[1], field[2])
	}
	submitShopForm(t, checkout+"/pay", "Thank you", payment)
}

// submitShopForm posts a form, and reloads the resulting page until it contains want.
func submitShopForm(t *testing.T, action, want string, form url.Values) (address, page string) {
	t.Helper()
	posted, err := http.PostForm(action, form)
	if err != nil {
		t.Fatal(err)
	}
	posted.Body.Close()
	address = posted.Request.URL.String()
	await.Eventually(t, "the page says "+want, func() error {
		response, err := http.Get(address)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		page = string(body)
		if !strings.Contains(page, want) {
			return fmt.Errorf("the page is %s", page)
		}
		return err
	})
	return address, page
}
