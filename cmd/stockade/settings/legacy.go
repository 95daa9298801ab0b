package settings

import (
	"fmt"
	"io"
)

// deprecatedSettings lists settings of earlier releases that have no effect. They are still accepted, so that
// existing configurations keep working. Help is the text of the deprecation warning.
var deprecatedSettings = []Setting{
	{Name: "log-store", Scope: forDevAndNode, Help: "it has no effect because all replicas on a node share one write-ahead log"},
}

// dropDeprecated removes deprecated settings from the source. It prints a warning for each one that applied to the
// scope.
func (src source) dropDeprecated(out io.Writer, s Scope) {
	for _, old := range deprecatedSettings {
		if _, given := src.values[old.Name]; given && old.Scope&s != 0 {
			fmt.Fprintf(out, "Setting %s (%s) has been deprecated, %s\n", old.Name, src.describeOrigin(old.Name), old.Help)
		}
		delete(src.values, old.Name)
	}
}
