package browser

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// createToken creates an API token and returns its secret. adminSecret is empty for a cluster's first token.
func (b *browser) createToken(name, role, adminSecret string) string {
	b.t.Helper()
	cmd := exec.Command(program, "token", "create", name, "--role", role, "--ops-url", b.adminURL)
	cmd.Env = append(os.Environ(), "STOCKADE_TOKEN="+adminSecret)
	secret, err := cmd.Output()
	if err != nil {
		b.t.Fatalf("creating the token %s failed: %v", name, err)
	}
	return strings.TrimSpace(string(secret))
}

// checkRoles checks that each role sees exactly the actions that it may use, and that staff can use them.
func (b *browser) checkRoles(adminSecret string) {
	roles := []string{"read", "stock", "staff"}
	for rank, role := range roles {
		// expect checks buttons that need a role.
		expect := func(needed string, buttons ...string) {
			b.t.Helper()
			if index := slices.Index(roles, needed); index >= 0 && index <= rank {
				b.expectButtons(buttons, nil)
			} else {
				b.expectButtons(nil, buttons)
			}
		}
		signedIn := fmt.Sprintf(`document.body.dataset.role === %q && `, role)
		b.visit("/#/skus?token="+b.createToken("a-"+role, role, adminSecret), signedIn+skuListReady)
		b.searchSKUs("scarf", 1)
		b.selectShownSKUs()
		eval[any](b, `document.querySelector('.chosen [aria-haspopup]').click()`)
		expect("read", "Open wallboard")
		expect("stock", "Mark as shipped")
		expect("staff", "Create SKU", "Import", "Stop all sales", "Pause scarf", "Restock", "Set limit", "Delete")

		eval[any](b, `location.hash = '#/find/W-20017'`)
		b.waitForText("Per-buyer limit")
		expect("staff", "Erase personal data", "Reset limit")

		eval[any](b, `location.hash = '#/cluster'`)
		b.waitFor(consolePages[3].ready)
		expect("admin", "Drain")
		if eval[bool](b, `!!document.querySelector('.matrix td button:enabled')`) {
			b.t.Errorf("the role %s can click a cell to transfer leadership", role)
		}
	}
	b.screenshotPage("light-staff")
	b.visit("/#/sku/scarf", `document.querySelector('.hero .number')?.textContent`)
	b.clickButton("Pause scarf")
	b.waitFor(`/Paused.*token a-staff/.test(document.querySelector('.sku-changes tbody tr')?.textContent)`)
}
