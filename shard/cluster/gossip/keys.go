package gossip

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/hashicorp/memberlist"

	"stockade/internal/atomicfile"
)

// Keys is the key ring that encrypts and authenticates gossip with AES-GCM. Messages are encrypted with the primary
// key, which is the first, and can be decrypted with any key. Keys is safe for concurrent use.
type Keys struct {
	ring *memberlist.Keyring
}

const keyFormatHint = "a key is 16, 24 or 32 random bytes in base64; generate one with `head -c 32 /dev/urandom | base64`"

// ReadKeys reads a file with one key per line, starting with the primary key. It ignores empty lines and lines that
// begin with #. The file must not be accessible to other users. Group access is allowed, because Kubernetes mounts
// secrets that way.
func ReadKeys(path string) (*Keys, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("read the gossip keys: %w", err)
	}
	if info.Mode().Perm()&0o007 != 0 {
		return nil, fmt.Errorf("the gossip key file %s is world-readable (mode %v): run chmod 600 %[1]s",
			path, info.Mode().Perm())
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the gossip keys: %w", err)
	}
	keys, err := parseKeys(content)
	if err != nil {
		return nil, fmt.Errorf("gossip keys in %s: %w", path, err)
	}
	return keys, nil
}

// Reload replaces the keys with those in a file, and reports whether anything changed. It adds new keys before it
// removes old ones, so that no message is rejected meanwhile. If the file is invalid, the keys stay unchanged.
func (k *Keys) Reload(path string) (changed bool, err error) {
	wanted, err := ReadKeys(path)
	if err != nil {
		return false, err
	}
	for _, key := range wanted.All() {
		if !k.has(key) {
			changed = true
			if err := k.Add(key); err != nil {
				return true, err
			}
		}
	}
	if first := wanted.ring.GetPrimaryKey(); !bytes.Equal(first, k.ring.GetPrimaryKey()) {
		changed = true
		if err := k.SetPrimary(first); err != nil {
			return true, err
		}
	}
	for _, key := range k.All() {
		if !wanted.has(key) {
			changed = true
			if err := k.Remove(key); err != nil {
				return true, err
			}
		}
	}
	return changed, nil
}

// All returns the keys, starting with the primary key.
func (k *Keys) All() [][]byte { return k.ring.GetKeys() }

// Write atomically and durably writes a file for ReadKeys that only its owner can read.
func (k *Keys) Write(path string) error {
	var text []byte
	for _, key := range k.All() {
		text = append(base64.StdEncoding.AppendEncode(text, key), '\n')
	}
	if err := atomicfile.WriteFile(path, text); err != nil {
		return fmt.Errorf("write the gossip keys: %w", err)
	}
	return nil
}

// NewKeys returns a key ring whose primary key is the first argument.
func NewKeys(all ...[]byte) (*Keys, error) {
	if len(all) == 0 {
		return nil, errors.New("no gossip key provided")
	}
	ring, err := memberlist.NewKeyring(all, all[0])
	if err != nil {
		return nil, err
	}
	return &Keys{ring}, nil
}

// NewKey returns a random key.
func NewKey() []byte {
	key := make([]byte, keyBytes)
	_, _ = rand.Read(key) // Read never fails.
	return key
}

// keyBytes selects AES-256.
const keyBytes = 32

// KeyFingerprint returns a name for a key that does not reveal it.
func KeyFingerprint(key []byte) string {
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:keyFingerprintBytes])
}

// keyFingerprintBytes is how many bytes of the hash KeyFingerprint uses. It is enough to distinguish a few keys.
const keyFingerprintBytes = 4

func parseKeys(content []byte) (*Keys, error) {
	var all [][]byte
	for i, line := range strings.Split(string(content), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		key, err := parseKey(line)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		all = append(all, key)
	}
	if len(all) == 0 {
		return nil, errors.New("no key found: " + keyFormatHint)
	}
	return NewKeys(all...)
}

// parseKey decodes a base64 key and checks its length.
func parseKey(text string) ([]byte, error) {
	key, err := base64.StdEncoding.DecodeString(text)
	if err != nil || memberlist.ValidateKey(key) != nil {
		return nil, errors.New("invalid key: " + keyFormatHint)
	}
	return key, nil
}

// Add adds a key for decryption.
func (k *Keys) Add(key []byte) error { return k.ring.AddKey(key) }

// SetPrimary switches encryption to a key that was added before. All members must already have that key.
func (k *Keys) SetPrimary(key []byte) error {
	if !k.has(key) {
		return errors.New("the key is not installed: add it on all members first")
	}
	return k.ring.UseKey(key)
}

// Remove removes a key. The primary key cannot be removed.
func (k *Keys) Remove(key []byte) error {
	if bytes.Equal(key, k.ring.GetPrimaryKey()) {
		return errors.New("the key is in use for encryption: switch to another key first")
	}
	return k.ring.RemoveKey(key)
}

func (k *Keys) has(key []byte) bool {
	for _, have := range k.ring.GetKeys() {
		if bytes.Equal(have, key) {
			return true
		}
	}
	return false
}
