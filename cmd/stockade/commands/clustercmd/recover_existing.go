package clustercmd

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/commands/backupcmd"
)

// recoveryFiles returns the paths of a recovered backup and of its lists.
func recoveryFiles(backupPath string) []string {
	paths := []string{backupPath}
	for _, suffix := range []string{ordersSuffix, stockChangesSuffix, totalsSuffix, erasuresSuffix, endsSuffix} {
		paths = append(paths, backupPath+suffix)
	}
	return paths
}

// keepEarlierRecovery moves the backup at backupPath and its lists out of the way, unless all are empty. A cluster may
// have been restored from that backup, and "stockade reenter" accepts no other. The files always move together, because
// a list is valid only with its own backup.
func keepEarlierRecovery(cmd *cobra.Command, backupPath string) error {
	paths := recoveryFiles(backupPath)
	if !slices.ContainsFunc(paths, backupcmd.HasContent) {
		return nil
	}
	label, err := labelOfLists(backupPath)
	if err != nil {
		return err
	}
	advice := "Delete the kept files if you do not need them."
	if header := backupcmd.ReadHeader(backupPath); header != nil {
		label = strings.TrimSuffix(strconv.FormatUint(header.BackupID, 10)+"-"+label, "-")
		advice = `If you have restored that backup, give "stockade reenter" the kept file and its lists.`
	}
	var kept []string
	for _, path := range paths {
		keptPath, err := backupcmd.Keep(path, label)
		if err != nil {
			return err
		}
		if keptPath != "" {
			kept = append(kept, keptPath)
		}
	}
	if len(kept) > 0 {
		cli.Warn(cmd, "%s or its lists already existed, and were renamed with a prefix, as in %s. %s", backupPath, kept[0], advice)
	}
	return nil
}

// backupIDField matches the part of a list's line that differs between two recoveries of the same data.
var backupIDField = regexp.MustCompile(`"backup_id":"\d+"`)

// labelOfLists returns a short hash of the changes in a backup's lists, or "" if there are none. Recoveries from several nodes
// can copy the same backup, and list other orders, so the backup's ID alone would let one kept set replace another.
func labelOfLists(backupPath string) (string, error) {
	paths := []string{backupPath + ordersSuffix, backupPath + stockChangesSuffix, backupPath + erasuresSuffix}
	paths = slices.DeleteFunc(paths, func(path string) bool { return !backupcmd.HasContent(path) })
	if len(paths) == 0 {
		return "", nil
	}
	digest := sha256.New()
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if err != nil {
			return "", fmt.Errorf("cannot keep the existing %s (move it, or choose another file): %w", path, err)
		}
		digest.Write(backupIDField.ReplaceAll(content, nil))
	}
	return hex.EncodeToString(digest.Sum(nil)[:4]), nil
}
