package clusterconfig

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"stockade/internal/atomicfile"
	"stockade/shard/shardrpc"
)

// What is in a data directory.
const (
	nodeFile    = "node.json"
	clusterFile = "cluster.json"
	lockFile    = "lock"

	JournalDir = "journal" // the log of all replicas
	ShardsDir  = "shards"  // a directory for each replica
)

const (
	// identityFormat is that of node.json. The rest of the directory is of the format that cluster.json
	// names, or older. Format 1 had a log for each replica.
	identityFormat = 2

	// incarnationBytes is enough for random incarnations never to be the same.
	incarnationBytes = 16
	// shortIncarnationLen is how many hex digits of it may be shown. The cluster's secret is
	// derived from the whole.
	shortIncarnationLen = 8

	// maxNodeIDLen leaves room in the one length byte of a greeting between nodes.
	maxNodeIDLen = 63
)

// ReplicaDir is where the node with a data directory has its replica of a shard.
func ReplicaDir(dataDir string, shard int) string {
	return filepath.Join(dataDir, ShardsDir, fmt.Sprintf("%04d", shard))
}

// identity is node.json. It is written before anything else in the directory, and once
// more to add the cluster's id.
type identity struct {
	Format      int             `json:"format"`
	ClusterID   string          `json:"cluster_id,omitempty"` // empty until the cluster has formed
	NodeID      shardrpc.NodeID `json:"node_id"`
	Incarnation string          `json:"incarnation"`
	Shards      int             `json:"shards"`
	LogStore    string          `json:"log_store,omitempty"` // of format 1
	Created     time.Time       `json:"created"`
}

// dataDir is a data directory that this process has locked.
type dataDir struct {
	path string
	lock *os.File
	id   identity
}

// openDataDir locks the directory, and reads its identity or gives it one. When it fails,
// nothing that was there has changed.
func openDataDir(path string, want identity) (*dataDir, error) {
	if err := makeDataDir(path); err != nil {
		return nil, fmt.Errorf("create data directory: %w", err)
	}
	d := &dataDir{path: path}
	_, err := os.Lstat(d.filePath(nodeFile))
	if errors.Is(err, fs.ErrNotExist) {
		err = d.checkEmpty() // before the lock: somebody else's directory may have a file of that name
	}
	if err != nil {
		return nil, err
	}
	if d.lock, err = lockDir(path); err != nil {
		return nil, err
	}
	if err = d.loadIdentity(want); err == nil {
		err = d.restrictPermissions()
	}
	if err != nil {
		return nil, errors.Join(err, d.close())
	}
	return d, nil
}

// makeDataDir makes the directory. It may exist in a directory that the node may not read,
// and so not sync.
func makeDataDir(path string) error {
	path, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err == nil && !info.IsDir() {
		return fmt.Errorf("%s is not a directory: set --data-dir to an empty or new directory", path)
	}
	exists := err == nil
	if err = atomicfile.MakeDir(path); exists && errors.Is(err, fs.ErrPermission) {
		err = nil
	}
	return err
}

// restrictPermissions lets only the owner read the directory, if somebody else has made it for this node. A
// volume that belongs to another user stays as it is: the files in it can only be read by their owner.
func (d *dataDir) restrictPermissions() error {
	err := os.Chmod(d.path, atomicfile.DirMode)
	if errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return err
}

// loadIdentity reads the identity and compares it with the one wanted, or writes that.
func (d *dataDir) loadIdentity(want identity) error {
	found, err := readJSON(d.filePath(nodeFile), &d.id)
	if err != nil {
		return err
	}
	if found {
		return d.id.checkMatches(want, d.path)
	}
	want.Format, want.Incarnation = identityFormat, newIncarnation()
	d.id = want
	return d.saveIdentity()
}

func (d *dataDir) saveIdentity() error {
	if err := writeJSON(d.filePath(nodeFile), d.id); err != nil {
		return fmt.Errorf("write the node's identity: %w", err)
	}
	return nil
}

// checkMatches compares the identity of a directory with the one wanted.
func (id identity) checkMatches(want identity, path string) error {
	where := filepath.Join(path, nodeFile)
	switch {
	case id.Format < identityFormat:
		return fmt.Errorf("%s was written by a pre-release version and cannot be read by this version of Stockade; "+
			"nothing was changed. Use a build of commit 945f4d1 to list its stock, and import that into a new cluster", where)
	case id.Format > identityFormat:
		return fmt.Errorf("%s has format %d, but this version of Stockade reads format %d: run the version that wrote it", where, id.Format, identityFormat)
	case id.NodeID != want.NodeID:
		return fmt.Errorf("data directory %s belongs to node %q, not to node %q: start with --id %s, or give node %q its own directory", path, id.NodeID, want.NodeID, id.NodeID, want.NodeID)
	case id.Shards != want.Shards:
		return fmt.Errorf("data directory %s belongs to a cluster with %d shards, but this node is configured for %d: the number of shards cannot be changed; start with --shards %d", path, id.Shards, want.Shards, id.Shards)
	case !validIncarnation(id.Incarnation):
		return fmt.Errorf("%s is corrupt: the incarnation must be %d hex digits; restore the file, or start as a new node with an empty data directory", where, 2*incarnationBytes)
	}
	return nil
}

// checkEmpty refuses a directory without an identity that has other files in it, but for
// what a first start that crashed or a new file system leaves.
func (d *dataDir) checkEmpty() error {
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return fmt.Errorf("read data directory: %w", err)
	}
	for _, e := range entries {
		switch e.Name() {
		case nodeFile + ".tmp", "lost+found":
		case lockFile:
			if err := checkLockFile(d.filePath(lockFile)); err != nil {
				return err
			}
		case clusterFile, ShardsDir, JournalDir:
			return fmt.Errorf("data directory %s contains %s but no %s, so the node's identity is lost: restore %s from a copy, or move the directory away and start as a new node with an empty one", d.path, e.Name(), nodeFile, nodeFile)
		default:
			return fmt.Errorf("data directory %s is not empty and is not a Stockade data directory (it contains %q but no %s): set --data-dir to an empty or new directory", d.path, e.Name(), nodeFile)
		}
	}
	return nil
}

// saveCluster makes the cluster durable.
func (d *dataDir) saveCluster(c clusterJSON) error {
	if err := writeJSON(d.filePath(clusterFile), c); err != nil {
		return fmt.Errorf("write the cluster configuration file: %w", err)
	}
	return nil
}

// filePath is the path of a file in the directory.
func (d *dataDir) filePath(name string) string { return filepath.Join(d.path, name) }

// close unlocks the directory.
func (d *dataDir) close() error { return d.lock.Close() }

func newIncarnation() string {
	var b [incarnationBytes]byte
	rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

func validIncarnation(s string) bool {
	b, err := hex.DecodeString(s)
	return err == nil && len(b) == incarnationBytes
}

// validNodeID reports whether id can be a node's name, which also stands in file names,
// metric labels and Raft's server ids.
func validNodeID(id shardrpc.NodeID) bool {
	if id == "" || len(id) > maxNodeIDLen {
		return false
	}
	for _, c := range []byte(id) {
		letter := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
		if !letter && !('0' <= c && c <= '9') && c != '-' && c != '_' {
			return false
		}
	}
	return true
}
