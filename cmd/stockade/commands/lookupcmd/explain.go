package lookupcmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/router/api"
	"stockade/router/problems"
)

// NewExplainCommand returns the "stockade explain" command.
func NewExplainCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "explain [CODE|STATUS]",
		Short:   "Explain an API error code",
		GroupID: "help",
		Long: `Explain an API error code: what happened, whether anything was changed, whether
to retry, and what to do. A running node serves the same text at /problems/CODE.

With an HTTP status, the command lists the codes that have that status. Without an
argument, it lists all codes.`,
		Example: `  stockade explain insufficient-stock
  stockade explain 409`,
		ValidArgs: problemCodes(),
		Args:      cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			all := problems.AllExplanations()
			if len(args) == 0 {
				return cli.PrintDocument(cmd, all, showErrorCodes)
			}
			if status, err := strconv.Atoi(args[0]); err == nil {
				all = slices.DeleteFunc(all, func(e api.Explanation) bool { return e.Status != status })
				if len(all) == 0 {
					return fmt.Errorf(`no error code has HTTP status %d; run "stockade explain" to list all codes`, status)
				}
				return cli.PrintDocument(cmd, all, showErrorCodes)
			}
			// The user may have pasted the type field of a problem document.
			code := strings.TrimPrefix(args[0], "/problems/")
			explanation, ok := problems.Explain(code)
			if matches := searchExplanations(all, code); !ok && len(matches) > 1 {
				return cli.PrintDocument(cmd, matches, showErrorCodes)
			} else if !ok && len(matches) == 1 {
				explanation = matches[0]
			} else if !ok {
				return unknownCodeError(code)
			}
			_, err := fmt.Fprint(cmd.OutOrStdout(), formatExplanation(explanation, cli.OutputWrapWidth(cmd.OutOrStdout())))
			return err
		},
	}
}

// unknownCodeError returns the error for a code that does not exist.
func unknownCodeError(typed string) error {
	candidates := make(map[string]cli.SuggestionCandidate)
	for _, code := range problemCodes() {
		candidates[code] = cli.SuggestionCandidate{Display: strconv.Quote(code)}
	}
	return fmt.Errorf("unknown error code %q%s", typed, cmp.Or(cli.DidYouMean(typed, candidates), `; run "stockade explain" to list all codes`))
}

// searchExplanations returns the explanations that contain every word of typed, such as "sold" and "out" for
// sold-out. It modifies all in place.
func searchExplanations(all []api.Explanation, typed string) []api.Explanation {
	words := func(text string) []string {
		return strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return !unicode.IsLetter(r) })
	}
	wanted := words(typed)
	return slices.DeleteFunc(all, func(e api.Explanation) bool {
		present := words(e.Code + " " + e.Title + " " + e.What)
		// A single long word, such as "soldout", may also match adjacent words.
		if len(wanted) == 1 && len(wanted[0]) > 5 && strings.Contains(strings.Join(present, ""), wanted[0]) {
			return false
		}
		return len(wanted) == 0 || slices.ContainsFunc(wanted, func(word string) bool { return !slices.Contains(present, word) })
	})
}

// formatExplanation formats the explanation of an error code as plain text, wrapped to width.
func formatExplanation(e api.Explanation, width int) string {
	var b strings.Builder
	b.WriteString(cli.WrapText("", e.Code+" (HTTP "+strconv.Itoa(e.Status)+"): "+e.Title, width) + "\n")
	for _, part := range []struct{ head, text string }{
		{"What happened", e.What}, {"Was anything changed?", e.Done}, {"Should you retry?", e.Retry}, {"What to do", e.Do},
	} {
		b.WriteString(part.head + "\n" + cli.WrapText("  ", part.text, width))
	}
	return b.String()
}

// showErrorCodes prints each error code with its title.
func showErrorCodes(w io.Writer, all []api.Explanation) {
	for _, e := range all {
		fmt.Fprintf(w, "%s\t%s\n", e.Code, e.Title)
	}
}

// problemCodes returns all API error codes that have an explanation.
func problemCodes() []string {
	var codes []string
	for _, e := range problems.AllExplanations() {
		codes = append(codes, e.Code)
	}
	return codes
}
