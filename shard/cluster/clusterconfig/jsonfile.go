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

// A JSON file of a data directory begins with an object's brace and, on a line of its own, a
// field with the checksum of the text without that line.
const (
	checksumPrefix = "{\n  \"checksum\": \""
	checksumSuffix = "\",\n"
	checksumLen    = 8 // hexadecimal digits
)

var (
	castagnoli     = crc32.MakeTable(crc32.Castagnoli)
	errBadChecksum = errors.New("checksum is missing or does not match")
)

// writeJSON writes v, an object with fields, to path durably and with a checksum.
func writeJSON(path string, v any) error {
	data, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.WriteFile(path, addChecksum(append(data, '\n')))
}

// readJSON reads what writeJSON wrote. found is false when there is no file.
func readJSON(path string, v any) (found bool, err error) {
	data, err := atomicfile.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case errors.Is(err, atomicfile.ErrTooLong):
		return false, fmt.Errorf("%s is corrupt (%w): restore the file, or start as a new node with an empty data directory", path, err)
	case err != nil:
		return false, err
	}
	inner, err := stripChecksum(data)
	if err == nil {
		err = json.Unmarshal(inner, v) // without the fields of later versions
	}
	if err != nil {
		return false, fmt.Errorf("%s is corrupt or was edited manually (%w): restore the file, or start as a new node with an empty data directory", path, err)
	}
	return true, nil
}

// addChecksum adds the checksum to a text.
func addChecksum(text []byte) []byte {
	rest := bytes.TrimPrefix(text, []byte("{\n"))
	return slices.Concat([]byte(checksumPrefix), fmt.Appendf(nil, "%08x", crc32.Checksum(text, castagnoli)), []byte(checksumSuffix), rest)
}

// stripChecksum checks a text and takes its checksum out.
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
