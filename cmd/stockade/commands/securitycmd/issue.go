package securitycmd

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/server"
	"stockade/internal/atomicfile"
	"stockade/internal/certs"
	"stockade/shard/cluster/gossip"
)

// objectionDroppedAddress is the objection to a certificate that lacks an address of the one that it replaces.
const objectionDroppedAddress = "dropped-address"

// createCertsAndGossipKeys creates or renews the members' certificates in dir, and writes the gossip keys next to each
// one. Without members, it renews all certificates. It returns the directories to copy to the members' machines.
func createCertsAndGossipKeys(cmd *cobra.Command, dir string, members []certs.Member, validFor time.Duration) (dirs []string, err error) {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) && len(members) > 0 { // The lock needs the directory.
		if err := atomicfile.MakeDir(filepath.Clean(dir)); err != nil {
			return nil, err
		}
	}
	unlock, err := lockDir(cmd.Context(), dir)
	if err != nil {
		return nil, err
	}
	defer unlock()
	a, err := certs.OpenAuthority(dir)
	if errors.Is(err, certs.ErrNoAuthority) {
		if len(members) == 0 {
			return nil, nothingToRenewError(cmd, dir)
		}
		a, err = createAuthority(dir, cmd.ErrOrStderr())
	}
	if err != nil {
		return nil, err
	}
	existing, err := a.MemberDirs()
	if err != nil {
		return nil, err
	}
	if len(members)+len(existing) == 0 {
		return nil, nothingToRenewError(cmd, dir)
	}
	if err := checkDroppedAddresses(cmd, a, members); err != nil {
		return nil, err
	}
	keys, err := openGossipKeys(dir, existing)
	if err != nil {
		return nil, err
	}
	dirs, err = issueCerts(a, members, validFor)
	if err != nil {
		return nil, err
	}
	for _, memberDir := range dirs {
		if err := writeMemberGossipKeys(memberDir, keys, cmd.ErrOrStderr()); err != nil {
			return dirs, err
		}
	}
	return dirs, nil
}

func nothingToRenewError(cmd *cobra.Command, dir string) error {
	return cli.UsageErrorf(cmd, "nothing was renewed, because %s has no certificate of a node or a router: "+
		"check the path and the machine, or pass the names of a new cluster's nodes", dir)
}

// checkDroppedAddresses returns an error if a member's new certificate would lack an address of its current one.
func checkDroppedAddresses(cmd *cobra.Command, a *certs.Authority, members []certs.Member) error {
	if cli.IsAllowed(cmd, objectionDroppedAddress) {
		return nil
	}
	for _, m := range members {
		if len(m.Addresses) == 0 { // A renewal keeps the addresses.
			continue
		}
		if dropped := a.DroppedAddresses(m); len(dropped) > 0 {
			return cli.UsageErrorf(cmd, "nothing was changed, because the certificate of %s would no longer cover %s: pass all of its addresses, or add --allow %s",
				m.Name, strings.Join(dropped, ", "), objectionDroppedAddress)
		}
	}
	return nil
}

// createAuthority creates the first CA in dir. It says so on a terminal, because the path may be mistyped. A script may be
// setting up a cluster, and gets no notice.
func createAuthority(dir string, notices io.Writer) (*certs.Authority, error) {
	fullPath, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	a, err := certs.CreateAuthority(dir)
	if err == nil && cli.IsTerminal(notices) {
		fmt.Fprintf(notices, "Created a new CA in %s. An existing cluster does not trust its certificates.\n", fullPath)
	}
	return a, err
}

// issueCerts issues a certificate for each member and returns the members' directories. A member without addresses
// gets its existing certificate renewed for the same addresses. Without members, all certificates are renewed.
func issueCerts(a *certs.Authority, members []certs.Member, validFor time.Duration) (dirs []string, err error) {
	existing, err := a.MemberDirs()
	if err != nil {
		return nil, err
	}
	if len(members) == 0 {
		for _, dir := range existing {
			members = append(members, certs.Member{Name: filepath.Base(dir)})
		}
	}
	isRenewal := func(m certs.Member) bool { return len(m.Addresses) == 0 && slices.Contains(existing, a.MemberDir(m)) }
	// Validate all members before any certificate is issued. Only the first certificates in a directory may have no
	// addresses, for a cluster that runs on this machine alone.
	for _, m := range members {
		if len(m.Addresses) == 0 && len(existing) > 0 && !isRenewal(m) {
			return nil, fmt.Errorf("%s has no certificate to renew: for a new member, pass the address that clients use to reach it, as in %s=10.0.0.9", m.Name, m.Name)
		}
	}
	for _, m := range members {
		dirs = append(dirs, a.MemberDir(m))
		if isRenewal(m) {
			err = a.Reissue(a.MemberDir(m), validFor)
		} else {
			_, err = a.Issue(m, validFor)
		}
		if err != nil {
			return nil, err
		}
	}
	return dirs, nil
}

// openGossipKeys reads the gossip keys in the CA's directory. It creates the first key only if no member has one,
// because a member with a new key could not gossip with the others.
func openGossipKeys(dir string, memberDirs []string) (*gossip.Keys, error) {
	path := filepath.Join(dir, server.GossipKeysFile)
	keys, err := gossip.ReadKeys(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return keys, err
	}
	for _, memberDir := range memberDirs {
		memberPath := filepath.Join(memberDir, server.GossipKeysFile)
		if _, err := os.Stat(memberPath); err == nil {
			return nil, fmt.Errorf("%s is missing, and a new key would separate the members: copy %s to that path", path, memberPath)
		}
	}
	keys, err = gossip.NewKeys(gossip.NewKey())
	if err != nil {
		return nil, err
	}
	return keys, keys.Write(path)
}

// writeMemberGossipKeys writes the keys to a member's directory. It warns if they include none of the member's previous
// keys. That is not an error, because an operator may have distributed the steps of a rotation without this command.
func writeMemberGossipKeys(memberDir string, keys *gossip.Keys, warnings io.Writer) error {
	path := filepath.Join(memberDir, server.GossipKeysFile)
	previous, readErr := gossip.ReadKeys(path)
	if err := keys.Write(path); err != nil {
		return err
	}
	isKept := func(old []byte) bool {
		return slices.ContainsFunc(keys.All(), func(key []byte) bool { return bytes.Equal(key, old) })
	}
	if readErr == nil && !slices.ContainsFunc(previous.All(), isKept) {
		fmt.Fprintf(warnings, "Warning: %s has none of its previous keys. If the cluster still uses them, "+
			"copy %s from a running node to %s, and repeat the command before you distribute the files.\n",
			path, server.GossipKeysFile, filepath.Dir(memberDir))
	}
	return nil
}
