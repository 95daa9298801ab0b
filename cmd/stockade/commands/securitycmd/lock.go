package securitycmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"stockade/internal/platform"
	"stockade/internal/sleep"
)

const (
	// maxLockWait is enough for the commands of a large cluster's members, which may all start at once.
	maxLockWait       = 5 * time.Minute
	lockRetryInterval = 10 * time.Millisecond
)

// lockDir waits until no other command is changing the CA's directory. It locks nothing if the directory does not
// exist, or if its file system has no locks.
func lockDir(ctx context.Context, dir string) (unlock func(), err error) {
	lock, err := platform.OpenDirLock(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return func() {}, nil
	}
	if err != nil {
		return nil, err
	}
	unlock = func() { _ = lock.Close() }
	ctx, cancel := context.WithTimeout(ctx, maxLockWait)
	defer cancel()
	for {
		if isLocked, err := platform.TryLock(lock); isLocked || err != nil {
			return unlock, nil
		}
		if !sleep.For(ctx, lockRetryInterval) {
			unlock()
			return nil, fmt.Errorf("cannot change %s, because another stockade certs command is using it: wait for that command, and try again", dir)
		}
	}
}
