package cli

import (
	"context"
	"fmt"
	"sync"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/settings"
)

// showTargetKey is the key of the function in a command's context that shows its inherited target once.
type showTargetKey struct{}

// watchInheritedTarget makes a command on a terminal show its address before its first change, if the environment has
// given that address. It sends no request, because one would delay an emergency stop.
func watchInheritedTarget(cmd *cobra.Command) {
	if cmd.Flags().Lookup("ops-url") == nil || !IsTerminal(cmd.ErrOrStderr()) {
		return
	}
	// The command itself reports invalid settings.
	urls, origin := settings.InheritedAdminURLs(cmd.Flags())
	if origin == "" {
		return
	}
	show := sync.OnceFunc(func() {
		fmt.Fprintf(cmd.ErrOrStderr(), "Target: %s (%s)\n", admin.FormatURLs(urls), origin)
	})
	ctx := context.WithValue(cmd.Context(), showTargetKey{}, show)
	if dataPorts, _ := cmd.Flags().GetStringSlice("target"); len(dataPorts) == 0 { // Otherwise, the change goes there.
		ctx = admin.WithWriteObserver(ctx, show)
	}
	cmd.SetContext(ctx)
}

// showInheritedTarget shows on a terminal the address that the environment has given, unless it is already shown.
func showInheritedTarget(cmd *cobra.Command) {
	if show, ok := cmd.Context().Value(showTargetKey{}).(func()); ok {
		show()
	}
}
