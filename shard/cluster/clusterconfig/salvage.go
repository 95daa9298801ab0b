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

// Salvage is like Inspect for a directory whose node.json or cluster.json may be corrupt, missing or from another cluster. It
// returns an error for a directory that does not belong to a member of a cluster.
//
// findServers returns the server IDs in the directory's logs and snapshots. They contain random incarnations, and therefore show
// which file belongs to the data. Salvage does not call it for an intact directory.
func Salvage(path string, findServers func(shards int) ([]string, error)) (s SalvagedDir, err error) {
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
	id, cluster, err := s.salvageFiles(path)
	if err != nil {
		return s, err
	}
	if id == nil || cluster == nil || !id.belongsTo(cluster) {
		if id, cluster, err = s.dropForeignFile(path, id, cluster, findServers); err != nil {
			return s, err
		}
	}
	if id != nil {
		s.NodeID = id.NodeID
		s.Incarnation = id.Incarnation[:shortIncarnationLen]
		s.ClusterID = id.ClusterID
		s.Cluster = id.parseEarlierCluster() // A usable cluster.json replaces it.
	}
	if cluster != nil {
		s.Cluster = cluster
		s.ClusterID = cluster.ID
	}
	if len(s.Damage) > 0 {
		return s, nil
	}
	if _, ok := errors.AsType[*DamageError](inspectErr); !ok {
		return s, inspectErr
	}
	// The files are from different nodes of one cluster, so the configuration is usable.
	s.Damage = append(s.Damage, fmt.Errorf("%s does not match %s", filepath.Join(path, clusterFile), nodeFile))
	return s, nil
}

// salvageFiles reads node.json and cluster.json. It returns nil for a file that is lost.
func (s *SalvagedDir) salvageFiles(path string) (id *identity, cluster *Cluster, err error) {
	if found := new(identity); s.salvageJSON(filepath.Join(path, nodeFile), found) {
		if err := found.checkMatches(*found, path); err != nil {
			return nil, nil, err
		}
		id = found
	}
	if found := new(clusterJSON); s.salvageJSON(filepath.Join(path, clusterFile), found) {
		if err := found.validate(filepath.Join(path, clusterFile)); err != nil {
			return nil, nil, err
		}
		cluster = &found.Cluster
	}
	return id, cluster, nil
}

func (id *identity) belongsTo(c *Cluster) bool {
	return id.ClusterID == c.ID || c.hasMember(Member{ID: id.NodeID, Incarnation: id.Incarnation})
}

// dropForeignFile checks the files that do not confirm each other against the data, and returns nil in place of a foreign one. A
// log replays under the configuration of any cluster, but the backup would then have the wrong secret and settings.
func (s *SalvagedDir) dropForeignFile(
	path string, id *identity, cluster *Cluster, findServers func(shards int) ([]string, error),
) (*identity, *Cluster, error) {
	var inNodeFile, inClusterFile []Member
	shards := 0
	if id != nil {
		shards = id.Shards
		inNodeFile = []Member{{ID: id.NodeID, Incarnation: id.Incarnation}}
		if earlier := id.parseEarlierCluster(); earlier != nil {
			inNodeFile = append(inNodeFile, earlier.Members...)
		}
	}
	if cluster != nil {
		shards = max(shards, cluster.Shards)
		inClusterFile = cluster.Members
	}
	servers, err := findServers(shards)
	if err != nil {
		return nil, nil, err
	}
	isInData := func(m Member) bool { return slices.Contains(servers, m.ServerID()) }
	isNodeFileOwn, isClusterFileOwn := slices.ContainsFunc(inNodeFile, isInData), slices.ContainsFunc(inClusterFile, isInData)
	if id != nil && cluster != nil && isNodeFileOwn == isClusterFileOwn {
		return nil, nil, fmt.Errorf("%s and %s in %s belong to different clusters, and the data does not show which file is right: "+
			"put the original files back, or move the foreign file away, and run the command again", nodeFile, clusterFile, path)
	}
	if len(servers) == 0 {
		return id, cluster, nil // Nothing contradicts the only file.
	}
	const foreign = "%s is from another cluster than the data beside it, and was ignored: put the original file back if you have it"
	if id != nil && !isNodeFileOwn {
		s.Damage = append(s.Damage, fmt.Errorf(foreign, filepath.Join(path, nodeFile)))
		id = nil
	}
	if cluster != nil && !isClusterFileOwn {
		s.Damage = append(s.Damage, fmt.Errorf(foreign, filepath.Join(path, clusterFile)))
		cluster = nil
	}
	return id, cluster, nil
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
