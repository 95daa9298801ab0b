package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"stockade/cmd/stockade/suggest"
)

// DestructiveAnnotation marks the commands and flags that are never suggested for a typo.
const DestructiveAnnotation = "stockade_destructive"

// MarkDestructive marks a command that deletes data, stops sales or cannot be undone, and returns the command.
func MarkDestructive(cmd *cobra.Command) *cobra.Command {
	if cmd.Annotations == nil {
		cmd.Annotations = make(map[string]string)
	}
	cmd.Annotations[DestructiveAnnotation] = "true"
	return cmd
}

// MarkFlagsDestructive marks flags that make a command destructive, skip a confirmation or turn off a protection.
// It ignores names that the command has no flag for.
func MarkFlagsDestructive(cmd *cobra.Command, names ...string) {
	for _, name := range names {
		_ = cmd.Flags().SetAnnotation(name, DestructiveAnnotation, []string{"true"}) // This fails only for a missing flag.
	}
}

// SuggestionCandidate is a command, flag or error code that a misspelled word may refer to.
type SuggestionCandidate struct {
	Display     string // The name as it appears in a message.
	destructive bool
}

// DidYouMean returns a suggestion to append to an error message. The keys of candidates are the words that typed is
// compared with. It returns "" if no word is close, or if one of the closest is destructive: the next best match
// would not be what the user meant.
func DidYouMean(typed string, candidates map[string]SuggestionCandidate) string {
	var names []string
	for _, word := range suggest.Closest(typed, slices.Sorted(maps.Keys(candidates))) {
		c := candidates[word]
		if c.destructive {
			return ""
		}
		if !slices.Contains(names, c.Display) {
			names = append(names, c.Display)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return ": did you mean " + strings.Join(names, " or ") + "?"
}

// unknownCommandMessage returns the error message for a subcommand that does not exist.
func unknownCommandMessage(parent *cobra.Command, typed string) string {
	candidates := make(map[string]SuggestionCandidate)
	for _, sub := range parent.Commands() {
		if sub.Hidden {
			continue
		}
		c := SuggestionCandidate{fmt.Sprintf("%q", sub.Name()), sub.Annotations[DestructiveAnnotation] != ""}
		if _, isSynonym := candidates[sub.Name()]; !isSynonym {
			candidates[sub.Name()] = c
		}
		for _, synonym := range sub.SuggestFor {
			candidates[synonym] = c
		}
	}
	return fmt.Sprintf("unknown command %q for %q%s", typed, parent.CommandPath(), DidYouMean(typed, candidates))
}

// suggestFlag returns a suggestion to append to the error message for an unknown flag, or "".
func suggestFlag(cmd *cobra.Command, typed string) string {
	candidates := make(map[string]SuggestionCandidate)
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			candidates[f.Name] = SuggestionCandidate{"--" + f.Name, f.Annotations[DestructiveAnnotation] != nil}
		}
	})
	return DidYouMean(typed, candidates)
}
