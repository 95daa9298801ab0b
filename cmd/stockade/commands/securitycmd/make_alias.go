package securitycmd

import (
	"strings"

	"github.com/spf13/cobra"
)

// newCreateCommandWithMakeAlias returns a "create" command and the same command under the name "make". The second is a
// separate command and not an alias, so that the list of commands shows it.
func newCreateCommandWithMakeAlias(newCreateCommand func() *cobra.Command) []*cobra.Command {
	create, same := newCreateCommand(), newCreateCommand()
	create.SuggestFor = append(create.SuggestFor, "make")
	same.Use = strings.Replace(same.Use, "create", "make", 1)
	same.Short = "Same as create"
	same.Long = "This command is the same as \"create\".\n\n" + same.Long
	return []*cobra.Command{create, same}
}
