package warnings

import "fmt"

// EmptySelection is the warning for a bulk change that has selected no SKU.
const EmptySelection = "No SKU matches the selection, so nothing changes. Check the selection. Names and prefixes are case-sensitive."

// UnknownExclusions returns the warning for the names that a bulk change excludes, although no SKU has them.
func UnknownExclusions(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("These excluded SKUs do not exist: %s. If a name is mistyped, the change includes the SKU that you meant to exclude. "+
		"Check the names, which are case-sensitive.", listNames(names))
}
