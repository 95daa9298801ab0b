package cli

import (
	"runtime"
	"runtime/debug"
	"strings"

	"stockade/raftfsm/format"
)

// VersionInfo describes this build of the program. It is the output of "stockade version --json".
type VersionInfo struct {
	// Version is the release and the commit, such as 0.1.0+37099e1c2abd. Nodes report it in /v1/cluster.
	Version string `json:"version"`
	Commit  string `json:"commit,omitempty"`
	// OldestFormat and NewestFormat are the range of formats that a running cluster can use with this build.
	OldestFormat format.Version `json:"oldest_format"`
	NewestFormat format.Version `json:"newest_format"`
	// OldestDataFormat is the oldest format of a data directory or a backup that this build reads.
	OldestDataFormat format.Version `json:"oldest_data_format"`
	Go               string         `json:"go"`
	System           string         `json:"system"`
}

// ReadVersionInfo describes this build. If version or commit is empty, it uses the version control information that
// the go command embeds.
func ReadVersionInfo(version, commit string) VersionInfo {
	v := VersionInfo{
		Version:          version,
		Commit:           commit,
		OldestFormat:     format.OldestServed,
		NewestFormat:     format.Newest,
		OldestDataFormat: format.OldestReleased,
		Go:               runtime.Version(),
		System:           runtime.GOOS + "/" + runtime.GOARCH,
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
