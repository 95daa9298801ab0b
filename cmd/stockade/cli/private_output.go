package cli

import (
	"fmt"
	"io"
	"os"
)

// RegularFileOf returns the regular file to which out is redirected, or nil if there is none.
func RegularFileOf(out io.Writer) *os.File {
	if file, isFile := out.(*os.File); isFile {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			return file
		}
	}
	return nil
}

// MakeOutputPrivate lets only the owner read the file to which out is redirected. Under sudo, the file can belong to
// another user. It then returns an error only if every user can read the file.
func MakeOutputPrivate(out io.Writer) error {
	file := RegularFileOf(out)
	if file == nil {
		return nil
	}
	err := file.Chmod(0o600)
	if err == nil {
		return nil
	}
	if info, statErr := file.Stat(); statErr == nil && info.Mode().Perm()&0o004 == 0 {
		return nil
	}
	return fmt.Errorf(`the output file cannot be made private (%w): redirect the output to a file that you own, or run "umask 077" first`, err)
}
