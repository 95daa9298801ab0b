package clusterconfig

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"slices"

	"stockade/internal/atomicfile"
)

// node.json and cluster.json have a checksum field on the line after the opening brace. The checksum covers the
// text without that line.
const (
	checksumPrefix = "{\n  \"checksum\": \""
	checksumSuffix = "\",\n"
	checksumLen    = 8 // In hexadecimal digits.
)

var (
	castagnoli     = crc32.MakeTable(crc32.Castagnoli)
	errBadChecksum = errors.New("checksum is missing or does not match")
)

// writeJSON writes v to path durably and with a checksum. v must encode as a non-empty JSON object.
func writeJSON(path string, v any) error {
	data, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.WriteFile(path, addChecksum(append(data, '\n')))
}

// readJSON reads a file that writeJSON wrote into v, and verifies its checksum. found is false if the file does not
// exist. It returns a *DamageError if the file is corrupt.
func readJSON(path string, v any) (found bool, err error) {
	data, err := atomicfile.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case errors.Is(err, atomicfile.ErrFileTooLarge):
		return false, newCorruptionError(path, err)
	case err != nil:
		return false, err
	}
	inner, err := stripChecksum(data)
	if err == nil {
		err = json.Unmarshal(inner, v) // Fields from later versions are ignored.
	}
	if err != nil {
		return false, newCorruptionError(path, err)
	}
	return true, nil
}

// addChecksum inserts the checksum line into the text of a JSON object.
func addChecksum(text []byte) []byte {
	rest := bytes.TrimPrefix(text, []byte("{\n"))
	checksum := fmt.Appendf(nil, "%08x", crc32.Checksum(text, castagnoli))
	return slices.Concat([]byte(checksumPrefix), checksum, []byte(checksumSuffix), rest)
}

// stripChecksum verifies the checksum line, and returns the text without it.
func stripChecksum(text []byte) ([]byte, error) {
	rest, ok := bytes.CutPrefix(text, []byte(checksumPrefix))
	if !ok || len(rest) < checksumLen+len(checksumSuffix) {
		return nil, errBadChecksum
	}
	inner := append([]byte("{\n"), rest[checksumLen+len(checksumSuffix):]...)
	if !bytes.Equal(addChecksum(inner), text) {
		return nil, errBadChecksum
	}
	return inner, nil
}
