package clustercmd

import (
	"slices"
	"strconv"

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
	label, advice := "", "The next run that finds such files here replaces the kept ones."
	if header := backupcmd.ReadHeader(backupPath); header != nil {
		label = strconv.FormatUint(header.BackupID, 10)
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
