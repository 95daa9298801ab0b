package clusterconfig

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"stockade/internal/atomicfile"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/filewatch"
)

// These are the names of the entries in a data directory.
const (
	nodeFile    = "node.json"
	clusterFile = "cluster.json"
	lockFile    = "lock"

	WALDir    = "journal" // Contains the write-ahead log of all replicas.
	ShardsDir = "shards"  // Contains a directory for each replica.
)

const (
	// identityFormat is the format version of node.json. The rest of the directory has the format that cluster.json
	// names, or an older one. Format 1 had a separate log for each replica.
	identityFormat = 2

	// incarnationBytes is the length of an incarnation. It is long enough that random values do not collide.
	incarnationBytes = 16
	// shortIncarnationLen is how many hex digits of an incarnation may be shown. The cluster's secret is derived
	// from the full incarnations.
	shortIncarnationLen = 8

	// maxNodeIDLen limits a node ID, so that a server ID fits the one-byte length field of the peer handshake.
	maxNodeIDLen = 63
)

// ReplicaDir returns the directory of a shard's replica within a data directory.
func ReplicaDir(dataDir string, shard int) string {
	return filepath.Join(dataDir, ShardsDir, fmt.Sprintf("%04d", shard))
}

// EventHistoryDir returns the directory of a replica's event history within a data directory.
func EventHistoryDir(dataDir string, shard int) string {
	return filepath.Join(ReplicaDir(dataDir, shard), "events")
}

// identity is the content of node.json. The file is written before any other data in the directory, and is updated
// when the node joins a cluster.
type identity struct {
	Format      int             `json:"format"`
	ClusterID   string          `json:"cluster_id,omitempty"` // Empty until the cluster has formed.
	NodeID      shardrpc.NodeID `json:"node_id"`
	Incarnation string          `json:"incarnation"`
	Shards      int             `json:"shards"`
	Created     time.Time       `json:"created"`

	// EarlierCluster is an earlier revision of cluster.json, which only Salvage uses. A replay of the log needs some revision
	// to start from, and a single node has no other copy. It is empty until a release after ab3582da has started the node.
	EarlierCluster json.RawMessage `json:"earlier_cluster,omitempty"`
}

// dataDir is a data directory that this process has locked.
type dataDir struct {
	path    string
	lock    *os.File
	id      identity
	watcher *filewatch.Watcher // nil until Manager.WatchFiles is called.

	isClosed bool // It is guarded by Manager.clusterFileMu.
}

// ErrClosed rejects a write after the lock was released, because another node may be using the directory.
var ErrClosed = errors.New("the data directory is closed")

// openDataDir locks a data directory and reads its identity, or creates the identity on the first start. If it
// fails, the existing data is unchanged.
func openDataDir(path string, want identity) (*dataDir, error) {
	if err := makeDataDir(path); err != nil {
		return nil, fmt.Errorf("create data directory: %w", err)
	}
	d := &dataDir{path: path}
	_, err := os.Lstat(d.filePath(nodeFile))
	if errors.Is(err, fs.ErrNotExist) {
		// Check before locking, because a foreign directory may contain a file named "lock".
		err = d.checkEmpty()
	}
	if err != nil {
		return nil, err
	}
	d.lock, err = lockDir(path)
	if err != nil {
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

// makeDataDir creates the data directory if necessary. It ignores a permission error for an existing directory,
// because the node may not be allowed to read and fsync the parent.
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

// restrictPermissions makes the directory accessible only to its owner, in case it was created with wider
// permissions. A volume that belongs to another user stays unchanged, which is safe because only their owner can
// read the files in it.
func (d *dataDir) restrictPermissions() error {
	err := os.Chmod(d.path, atomicfile.DirMode)
	if errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return err
}

// loadIdentity reads node.json and checks it against want. If the file does not exist, it writes want, with a
// random incarnation unless want has one.
func (d *dataDir) loadIdentity(want identity) error {
	found, err := readJSON(d.filePath(nodeFile), &d.id)
	if err != nil {
		return err
	}
	if found {
		return d.id.checkMatches(want, d.path)
	}
	want.Format = identityFormat
	if want.Incarnation == "" {
		want.Incarnation = newIncarnation()
	}
	d.id = want
	return d.saveIdentity()
}

func (d *dataDir) saveIdentity() error {
	if err := writeJSON(d.filePath(nodeFile), d.id); err != nil {
		return fmt.Errorf("write the node's identity: %w", err)
	}
	return nil
}

// checkMatches returns an error if the identity of the directory at path is invalid or differs from want.
func (id identity) checkMatches(want identity, path string) error {
	where := filepath.Join(path, nodeFile)
	switch {
	case id.Format < identityFormat:
		return fmt.Errorf("%s was written by a pre-release version and cannot be read by this version of Stockade; "+
			"nothing was changed. Use a build of commit 945f4d1 to list its stock, and import that into a new cluster", where)
	case id.Format > identityFormat:
		return fmt.Errorf("%s has format %d, but this version of Stockade reads format %d: run the version that wrote it",
			where, id.Format, identityFormat)
	case id.NodeID != want.NodeID:
		return fmt.Errorf("data directory %s belongs to node %q, not to node %q: start with --id %s, or give node %q its own directory",
			path, id.NodeID, want.NodeID, id.NodeID, want.NodeID)
	case id.Shards != want.Shards:
		return fmt.Errorf("data directory %s belongs to a cluster with %d shards, but this node is configured for %d: the number of shards cannot be changed; start with --shards %d",
			path, id.Shards, want.Shards, id.Shards)
	case !validIncarnation(id.Incarnation):
		return newCorruptionError(where, fmt.Errorf("the incarnation must be %d hex digits", 2*incarnationBytes))
	}
	return nil
}

// checkEmpty returns an error if a directory without an identity contains files. It tolerates the leftovers of a
// crashed first start, and the lost+found directory of a new file system.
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
		case clusterFile, ShardsDir, WALDir:
			problem := fmt.Sprintf("is missing although the directory contains %s, so the node's identity is lost", e.Name())
			return &DamageError{Path: d.filePath(nodeFile), Problem: problem}
		default:
			return fmt.Errorf("data directory %s is not empty and is not a Stockade data directory (it contains %q but no %s): set --data-dir to an empty or new directory",
				d.path, e.Name(), nodeFile)
		}
	}
	return nil
}

// saveCluster writes cluster.json durably. If the file was removed or replaced, saveCluster writes nothing and succeeds.
// The node then stops its replicas, but still needs new revisions in memory, for example to reject a revoked token.
// After close, it returns ErrClosed.
func (d *dataDir) saveCluster(c clusterJSON) error {
	if d.isClosed {
		return ErrClosed
	}
	path := d.filePath(clusterFile)
	err := d.watcher.Replace(path, func() error { return writeJSON(path, c) })
	if err != nil && !filewatch.IsLoss(err) {
		return fmt.Errorf("write the cluster configuration file: %w", err)
	}
	return nil
}

// filePath returns the path of a file in the directory.
func (d *dataDir) filePath(name string) string { return filepath.Join(d.path, name) }

// close unlocks the directory.
func (d *dataDir) close() error {
	d.isClosed = true
	return d.lock.Close()
}

func newIncarnation() string {
	var b [incarnationBytes]byte
	rand.Read(b[:]) // Read never fails.
	return hex.EncodeToString(b[:])
}

func validIncarnation(s string) bool {
	b, err := hex.DecodeString(s)
	return err == nil && len(b) == incarnationBytes
}

// validNodeID reports whether id is a valid node ID. The characters are restricted because the ID appears in file
// names, metric labels and Raft server IDs.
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
