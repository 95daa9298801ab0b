package server

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"

	"stockade/internal/platform"
)

// ExplainPermissionError adds the file's owner and a fix to a "permission denied" error if another user owns the
// file. It returns other errors unchanged.
func ExplainPermissionError(err error) error {
	denied, ok := errors.AsType[*fs.PathError](err)
	if !ok || !errors.Is(denied, fs.ErrPermission) {
		return err
	}
	path := denied.Path
	info, statErr := os.Stat(path)
	for statErr != nil && path != filepath.Dir(path) { // A parent directory is inaccessible.
		path = filepath.Dir(path)
		info, statErr = os.Stat(path)
	}
	if statErr != nil {
		return err
	}
	owner, known := platform.Owner(info)
	if !known || owner == os.Geteuid() {
		return err
	}
	return fmt.Errorf("%w. The data is not corrupt: %s belongs to %s, but this process runs as %s. Run chown -R %[4]s on the --data-dir and --certs directories",
		err, path, userName(owner), userName(os.Geteuid()))
}

func userName(uid int) string {
	id := strconv.Itoa(uid)
	if u, err := user.LookupId(id); err == nil {
		return cmp.Or(u.Username, id)
	}
	return id
}
