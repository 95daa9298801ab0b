package main

import (
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"stockade/raftfsm/format"
)

// version and commit are set with linker flags in a release build. Other builds use the version control information
// that the go command embeds.
var version, commit string

// versionInfo describes this build of the program. It is the output of "stockade version --json".
type versionInfo struct {
	// Version is the release and the commit, such as 0.1.0+37099e1c2abd. Nodes report it in /v1/cluster.
	Version string `json:"version"`
	Commit  string `json:"commit,omitempty"`
	// OldestFormat and NewestFormat are the range of cluster format versions that this build supports.
	OldestFormat format.Version `json:"oldest_format"`
	NewestFormat format.Version `json:"newest_format"`
	Go           string         `json:"go"`
	System       string         `json:"system"`
}

func readVersionInfo() versionInfo {
	v := versionInfo{
		Version:      version,
		Commit:       commit,
		OldestFormat: format.OldestReleased,
		NewestFormat: format.Newest,
		Go:           runtime.Version(),
		System:       runtime.GOOS + "/" + runtime.GOARCH,
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = new(debug.BuildInfo)
	}
	if v.Version == "" {
		v.Version = strings.TrimPrefix(info.Main.Version, "v")
	}
	if v.Version == "" || v.Version == "(devel)" {
		v.Version = "0.0.0-dev"
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" && v.Commit == "" {
			v.Commit = s.Value[:min(len(s.Value), 12)]
		}
	}
	if !strings.Contains(v.Version, v.Commit) {
		v.Version += "+" + v.Commit
	}
	return v
}

func buildVersion() string { return readVersionInfo().Version }

func newVersionCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "version",
		Short:   "Print the version and the supported format versions",
		GroupID: "help",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return printDocument(cmd, readVersionInfo(), func(w io.Writer, v versionInfo) {
				fmt.Fprintf(w, "stockade %s %s %s, formats %d to %d\n", v.Version, v.Go, v.System, v.OldestFormat, v.NewestFormat)
			})
		},
	}
	cmd.Flags().Bool("json", false, "print the version as JSON")
	return cmd
}
