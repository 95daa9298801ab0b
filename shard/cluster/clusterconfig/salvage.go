package clusterconfig

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"stockade/internal/atomicfile"
	"stockade/internal/crcrepair"
)

// SalvagedDir is the readable part of a data directory's identity and configuration. A field is zero if the file that
// contains it is lost. Without cluster.json, Cluster can be an earlier revision.
type SalvagedDir struct {
	DirInfo
	ClusterID string
	Damage    []error
}

// Salvage is like Inspect for a directory whose node.json or cluster.json may be corrupt or missing. It returns an error for
// a directory that does not belong to a member of a cluster.
func Salvage(path string) (s SalvagedDir, err error) {
	info, ok, inspectErr := Inspect(path)
	if inspectErr == nil && ok && info.Cluster != nil {
		return SalvagedDir{DirInfo: info, ClusterID: info.Cluster.ID}, nil
	}
	if inspectErr == nil {
		inspectErr = fmt.Errorf("%s is not the data directory of a cluster member", path)
	}
	hasLostIdentity := !ok && hasReplicaData(path)
	if !hasLostIdentity || errors.Is(inspectErr, fs.ErrPermission) {
		return s, inspectErr
	}
	var id identity
	if s.salvageJSON(filepath.Join(path, nodeFile), &id) {
		if err := id.checkMatches(id, path); err != nil {
			return s, err
		}
		s.NodeID = id.NodeID
		s.Incarnation = id.Incarnation[:shortIncarnationLen]
		s.ClusterID = id.ClusterID
		s.Cluster = id.parseEarlierCluster() // A readable cluster.json replaces it.
	}
	var file clusterJSON
	if s.salvageJSON(filepath.Join(path, clusterFile), &file) {
		if err := file.validate(filepath.Join(path, clusterFile)); err != nil {
			return s, err
		}
		if s.ClusterID != "" && s.ClusterID != file.ID {
			return s, fmt.Errorf("%s and %s in %s belong to different clusters", nodeFile, clusterFile, path)
		}
		s.Cluster = &file.Cluster
		s.ClusterID = file.ID
	}
	if len(s.Damage) == 0 {
		return s, inspectErr // The files are intact, and contradict each other.
	}
	return s, nil
}

func hasReplicaData(path string) bool {
	return slices.ContainsFunc([]string{WALDir, ShardsDir}, func(name string) bool {
		info, err := os.Stat(filepath.Join(path, name))
		return err == nil && info.IsDir()
	})
}

// salvageJSON is like readJSON, but corrects one bad byte. It adds any damage to s, and reports whether v is valid.
func (s *SalvagedDir) salvageJSON(path string, v any) bool {
	text, err := atomicfile.ReadFile(path)
	if err != nil {
		s.Damage = append(s.Damage, err)
		return false
	}
	if inner, err := stripChecksum(text); err == nil && json.Unmarshal(inner, v) == nil {
		return true
	}
	if inner, ok := correctByte(text); ok && json.Unmarshal(inner, v) == nil {
		s.Damage = append(s.Damage, fmt.Errorf("%s has a bad byte, whose value its checksum reveals", path))
		return true
	}
	s.Damage = append(s.Damage, fmt.Errorf("%s is corrupt", path))
	return false
}

// correctByte is like stripChecksum for a text with one bad byte.
func correctByte(text []byte) (inner []byte, ok bool) {
	const endOfChecksum = len(checksumPrefix) + checksumLen
	const endOfLine = endOfChecksum + len(checksumSuffix)
	if len(text) < endOfLine {
		return nil, false
	}
	inner = append([]byte("{\n"), text[endOfLine:]...)
	badBytesInLine := 0
	for i, want := range addChecksum(inner)[:endOfLine] {
		if text[i] != want {
			badBytesInLine++
		}
	}
	if badBytesInLine == 1 {
		return inner, true
	}
	checksum, err := strconv.ParseUint(string(text[len(checksumPrefix):endOfChecksum]), 16, 32)
	return inner, err == nil && crcrepair.CorrectByte(inner, uint32(checksum))
}
