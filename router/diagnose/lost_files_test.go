package diagnose

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"stockade/router/api"
)

// TestLostFilesAdvice checks the advice after nodes a and b have lost their files.
func TestLostFilesAdvice(t *testing.T) {
	for name, tt := range map[string]struct {
		leaderlessShards, nodesWithFilesBack int
		firstCommand, want, unwanted         string
	}{
		"no shard sells":      {2, 0, rescueCommand, "Do not stop or restart", "keep selling"},
		"one shard sells":     {1, 0, rescueCommand, "disconnect your applications and take another backup", "Sales continue, but"},
		"all files are back":  {2, 2, restartCommand, "Nodes a and b need a restart", "backup"},
		"some files are back": {2, 1, rescueCommand, "Take a backup first", "a and b"},
	} {
		var cluster api.Cluster
		if err := json.Unmarshal([]byte(healthyCluster), &cluster); err != nil {
			t.Fatal(err)
		}
		for i := range 2 {
			cluster.Nodes[i].LostFiles = "x was removed"
			cluster.Nodes[i].LostFilesAreBack = i < tt.nodesWithFilesBack
		}
		for i := range tt.leaderlessShards {
			cluster.Shards[i].Leader = nil
		}
		findings := Findings(&cluster)
		if got := findings[0].Command; got != tt.firstCommand {
			t.Errorf("%s: the first command is %q, want %q", name, got, tt.firstCommand)
		}
		if text := fmt.Sprint(findings); !strings.Contains(text, tt.want) || strings.Contains(text, tt.unwanted) {
			t.Errorf("%s: the findings are %s, want %q and not %q", name, text, tt.want, tt.unwanted)
		}
	}
}
