package clusterconfig

import (
	"crypto/sha256"
	"errors"
	"testing"

	"stockade/raftfsm/format"
)

func TestMonitorRoleWaitsForItsFormat(t *testing.T) {
	token := Token{Name: "wall", Role: RoleMonitor, Hash: make([]byte, sha256.Size)}
	for version, wantRejection := range map[format.Version]bool{format.MonitorRole - 1: true, format.MonitorRole: false} {
		cluster := &Cluster{Format: version}
		_, err := cluster.withTokenChange(CreateToken, token)
		if _, isRejected := errors.AsType[*RejectedError](err); isRejected != wantRejection {
			t.Errorf("creating the token in format %d returned %v, want a rejection: %v", version, err, wantRejection)
		}
	}
}
