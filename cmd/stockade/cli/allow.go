package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"stockade/router/api"
)

// allowFlag is the value of --allow.
type allowFlag struct {
	known []string // The objections that the command can meet.
	codes []string
}

// String implements pflag.Value. It returns the value of the API's parameter allow.
func (f *allowFlag) String() string { return strings.Join(f.codes, ",") }

// Type implements pflag.Value.
func (*allowFlag) Type() string { return "codes" }

// Set implements pflag.Value. It accepts the command's own codes, and every code of the API's parameter allow.
func (f *allowFlag) Set(list string) error {
	for code := range strings.SplitSeq(list, ",") {
		if code != api.AllowNone && !slices.Contains(api.ObjectionCodes(), code) && !slices.Contains(f.known, code) {
			return fmt.Errorf("%q is not the code of an objection: choose from %s", code, strings.Join(f.known, ", "))
		}
		f.codes = append(f.codes, code)
	}
	return nil
}

// AddAllowFlag gives a command --allow, whose help names the objections that the command can meet.
func AddAllowFlag(cmd *cobra.Command, codes ...string) {
	var value pflag.Value = &allowFlag{known: codes}
	cmd.Flags().Var(value, "allow", "make the change despite these objections, as comma-separated `CODES`: "+strings.Join(codes, ", "))
	MarkFlagsDestructive(cmd, "allow")
	_ = cmd.RegisterFlagCompletionFunc("allow", cobra.FixedCompletions(codes, cobra.ShellCompDirectiveNoFileComp)) // The flag exists.
}

// Allowed returns the value of --allow for the API's parameter allow. It returns "" if the flag was not passed.
func Allowed(cmd *cobra.Command) string {
	if flag := cmd.Flags().Lookup("allow"); flag != nil {
		return flag.Value.String()
	}
	return ""
}

// IsAllowed reports whether --allow has the code of an objection that the command itself raises.
func IsAllowed(cmd *cobra.Command, code string) bool {
	return slices.Contains(strings.Split(Allowed(cmd), ","), code)
}
