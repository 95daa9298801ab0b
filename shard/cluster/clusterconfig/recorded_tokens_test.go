package clusterconfig

import (
	"strings"
	"testing"
)

// restoreOf returns the change with which a restore records the tokens of a cluster.
func restoreOf(t *testing.T, old *Cluster) Change {
	t.Helper()
	tokens, err := ParseRecordedTokens(old.EncodeTokensForBackup())
	check(t, err)
	return BackupSettingsChange([16]byte{1}, 1, false, 0, 0).WithBackup(RestoredBackup{ID: 7, Tokens: tokens})
}

func TestTokenKeepsItsLimitsAfterRestore(t *testing.T) {
	plain := sampleToken("shop")
	limited := Token{Name: "shop", Role: RoleSell, SKUPrefix: "outlet:", RateLimit: 5, ExpiresAtMS: 9, Hash: plain.Hash}
	faster := Token{Name: "shop", Role: RoleSell, RateLimit: 50, Hash: plain.Hash}
	old := applyAll(t, sampleCluster(), Change{Op: CreateToken, Token: limited})
	if encoded := string(old.EncodeTokensForBackup()); strings.Contains(encoded, "hash") {
		t.Errorf("the backup has the tokens %s, want no hash", encoded)
	}
	var (
		restore  = restoreOf(t, old)
		restored = applyAll(t, sampleCluster(), restore)
		register = Change{Op: CreateToken, Token: plain}
		put      = Change{Op: SetToken, Token: plain}
		lift     = Change{Op: SetToken, Token: Token{Name: "shop", Role: RoleSell}}
		revoke   = Change{Op: RevokeToken, Token: Token{Name: "shop"}}
	)
	if len(restored.Tokens) > 0 {
		t.Errorf("the restore activated the tokens %+v, want none", restored.Tokens)
	}
	limitedButFaster := limited
	limitedButFaster.RateLimit = faster.RateLimit
	for name, c := range map[string]struct {
		changes []Change
		want    Token
	}{
		"a registration":                    {[]Change{restore, register}, limited},
		"retries":                           {[]Change{restore, register, register, put}, limited},
		"a registration before the restore": {[]Change{register, restore}, limited},
		"a second restore":                  {[]Change{restoreOf(t, restored), register}, limited},
		"a registration with a limit":       {[]Change{restore, {Op: CreateToken, Token: faster}}, limitedButFaster},
		"a change":                          {[]Change{restore, register, lift, put}, plain},
		"the revocation of the record":      {[]Change{restore, revoke, register}, plain},
		"a revocation":                      {[]Change{restore, register, revoke, register}, plain},
	} {
		if got := applyAll(t, sampleCluster(), c.changes...).Tokens; len(got) != 1 || !got[0].equal(&c.want) {
			t.Errorf("after %s, the tokens are %+v, want %+v", name, got, c.want)
		}
	}
}

func TestRestoreDoesNotLockOutItsOperator(t *testing.T) {
	admin := func(name string, expiresAtMS int64) Change {
		return Change{Op: CreateToken, Token: Token{Name: name, Role: RoleAdmin, ExpiresAtMS: expiresAtMS, Hash: sampleToken(name).Hash}}
	}
	old := applyAll(t, sampleCluster(), admin("root", 0), admin("ops", 9))
	if got := applyAll(t, sampleCluster(), admin("ops", 0), restoreOf(t, old)).Tokens; got[0].ExpiresAtMS != 0 {
		t.Errorf("the tokens are %+v, want the only admin token to stay valid", got)
	}
}

// TestAdminTokenIsRegisteredTwice follows the manual without TLS, which registers an admin token before and after the restore.
func TestAdminTokenIsRegisteredTwice(t *testing.T) {
	ops := Token{Name: "ops", Role: RoleAdmin, Hash: sampleToken("ops").Hash}
	limited := ops
	limited.RateLimit = 5
	register := Change{Op: CreateToken, Token: ops}
	restored := applyAll(t, sampleCluster(), register, restoreOf(t, applyAll(t, sampleCluster(), Change{Op: CreateToken, Token: limited})))
	if next, err := restored.ApplyChange(register); err != nil || next != restored {
		t.Errorf("the second registration returned the error %v, and changed the cluster: %t, want no effect", err, next != restored)
	}
}
