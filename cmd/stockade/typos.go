package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"stockade/cmd/stockade/suggest"
)

// destructiveAnnotation marks the commands and flags that are never suggested for a typo.
const destructiveAnnotation = "stockade_destructive"

// markDestructive marks a command that deletes data, stops sales or cannot be undone, and returns the command.
func markDestructive(cmd *cobra.Command) *cobra.Command {
	if cmd.Annotations == nil {
		cmd.Annotations = make(map[string]string)
	}
	cmd.Annotations[destructiveAnnotation] = "true"
	return cmd
}

// markFlagsDestructive marks flags that make a command destructive, skip a confirmation or turn off a protection.
// It ignores names that the command has no flag for.
func markFlagsDestructive(cmd *cobra.Command, names ...string) {
	for _, name := range names {
		_ = cmd.Flags().SetAnnotation(name, destructiveAnnotation, []string{"true"}) // This fails only for a missing flag.
	}
}

// suggestionCandidate is a command, flag or error code that a misspelled word may refer to.
type suggestionCandidate struct {
	display     string // The name as it appears in a message.
	destructive bool
}

// didYouMean returns a suggestion to append to an error message. The keys of candidates are the words that typed is
// compared with. It returns "" if no word is close, or if one of the closest is destructive: the next best match
// would not be what the user meant.
func didYouMean(typed string, candidates map[string]suggestionCandidate) string {
	var names []string
	for _, word := range suggest.Closest(typed, slices.Sorted(maps.Keys(candidates))) {
		c := candidates[word]
		if c.destructive {
			return ""
		}
		if !slices.Contains(names, c.display) {
			names = append(names, c.display)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return ": did you mean " + strings.Join(names, " or ") + "?"
}

// unknownCommandMessage returns the error message for a subcommand that does not exist.
func unknownCommandMessage(parent *cobra.Command, typed string) string {
	candidates := make(map[string]suggestionCandidate)
	for _, sub := range parent.Commands() {
		if sub.Hidden {
			continue
		}
		c := suggestionCandidate{fmt.Sprintf("%q", sub.Name()), sub.Annotations[destructiveAnnotation] != ""}
		if _, isSynonym := candidates[sub.Name()]; !isSynonym {
			candidates[sub.Name()] = c
		}
		for _, synonym := range sub.SuggestFor {
			candidates[synonym] = c
		}
	}
	return fmt.Sprintf("unknown command %q for %q%s", typed, parent.CommandPath(), didYouMean(typed, candidates))
}

// suggestFlag returns a suggestion to append to the error message for an unknown flag, or "".
func suggestFlag(cmd *cobra.Command, typed string) string {
	candidates := make(map[string]suggestionCandidate)
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			candidates[f.Name] = suggestionCandidate{"--" + f.Name, f.Annotations[destructiveAnnotation] != nil}
		}
	})
	return didYouMean(typed, candidates)
}
