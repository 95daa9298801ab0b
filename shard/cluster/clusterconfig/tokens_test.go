package clusterconfig

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"stockade/raftfsm/format/formattest"
	"stockade/shard/transport/peerhttp"
)

func sampleToken(name string) Token {
	return Token{Name: name, Role: RoleSell, Hash: []byte(strings.Repeat(name[:1], 32))}
}

// TestTokens creates, updates and revokes tokens. Repeating a creation or an update must change nothing.
func TestTokens(t *testing.T) {
	c := sampleCluster()
	must := func(op Op, token Token) {
		t.Helper()
		next, err := c.Changed(Change{Op: op, Token: token})
		check(t, err)
		if again, err := next.Changed(Change{Op: op, Token: token}); again != next && op != RevokeToken || next.Revision != c.Revision+1 {
			t.Errorf("%s gave error %v on a repeat, and revision %d after %d, want exactly one new revision",
				op, err, next.Revision, c.Revision)
		}
		c, err = Parse(next.Record(), "it")
		check(t, err)
	}
	rejection := func(op Op, token Token, unknown bool) {
		t.Helper()
		_, err := c.Changed(Change{Op: op, Token: token})
		if r, ok := errors.AsType[*RefusedError](err); !ok || r.Unknown != unknown {
			t.Errorf("%s of %+v returned %v, want a rejection (not found: %v)", op, token, err, unknown)
		}
	}
	must(NewToken, sampleToken("shop"))
	must(NewToken, sampleToken("partner"))
	limited := Token{Name: "partner", Role: RoleRead, SKUPrefix: "p:", Limit: 5}
	must(SetToken, limited)
	if got := c.Tokens[0]; len(c.Tokens) != 2 || got.SKUPrefix != "p:" || string(got.Hash) != string(sampleToken("partner").Hash) {
		t.Errorf("the tokens are %+v, want 2, and partner with its new prefix and old secret", c.Tokens)
	}
	other := sampleToken("shop")
	other.Hash = sampleToken("x").Hash
	rejection(NewToken, other, false)
	rejection(SetToken, Token{Name: "nobody", Role: RoleRead}, true)
	rejection(RevokeToken, Token{Name: "nobody"}, true)
	for _, bad := range []func(*Token){
		func(t *Token) { t.Name = "a b" },
		func(t *Token) { t.Role = "king" },
		func(t *Token) { t.SKUPrefix = " " },
		func(t *Token) { t.Limit = -1 },
		func(t *Token) { t.Hash = t.Hash[1:] },
	} {
		token := sampleToken("bad")
		bad(&token)
		rejection(NewToken, token, false)
	}
	must(RevokeToken, Token{Name: "shop"})
	boss := sampleToken("boss")
	boss.Role = RoleAdmin
	must(NewToken, boss)
	rejection(RevokeToken, boss, false) // The last admin token must remain.
	rejection(SetToken, Token{Name: "boss", Role: RoleSell}, false)
	for len(c.Tokens) < MaxTokens {
		c.Tokens = append(c.Tokens, sampleToken(fmt.Sprintf("z%04d", len(c.Tokens))))
	}
	rejection(NewToken, sampleToken("y"), false)
	if size := len(c.Record()); size > 200_000 {
		t.Errorf("with MaxTokens tokens, the configuration has %d bytes, want at most 200,000", size)
	}
}

// unauthenticatedConn is a connection without a certificate to a node that has one.
type unauthenticatedConn struct{}

func (unauthenticatedConn) CheckNode(string) error { return nil }
func (unauthenticatedConn) Unproven() bool         { return true }

// TestTokenChangesRequireCertificate checks that, during the migration to TLS, a process without a certificate
// cannot change tokens but can make other changes.
func TestTokenChangesRequireCertificate(t *testing.T) {
	a := newBootstrap(twoNodeConfig(), sampleCluster().Members[0], sampleCluster())
	a.changeHandler = func(_ context.Context, change Change) (*Cluster, error) { return a.cluster.Changed(change) }
	for _, op := range []Op{NewToken, SetToken, RevokeToken} {
		_, err := a.handleChange(WithCaller(t.Context(), unauthenticatedConn{}), Change{Op: op, Token: sampleToken("shop")})
		if _, rejection := errors.AsType[*RefusedError](err); !rejection || !strings.Contains(err.Error(), "--certs") {
			t.Errorf("%s without a certificate returned %v, want a rejection that mentions --certs", op, err)
		}
	}
	for _, change := range []Change{{Op: NewToken, Token: sampleToken("shop")}, {Op: Drain, Node: "a"}} {
		ctx := t.Context()
		if change.Op == Drain {
			ctx = WithCaller(ctx, unauthenticatedConn{})
		}
		if _, err := a.handleChange(ctx, change); err != nil {
			t.Errorf("%s returned %v, want no error", change.Op, err)
		}
	}
}

// TestDocumentFixtures checks that nodes of other releases understand the JSON documents of this package.
func TestDocumentFixtures(t *testing.T) {
	formattest.Documents[struct {
		Introduction helloMessage
		Reply        response
		Change       Change
		LookUp       clusterRequest
	}](t, "documents")
}

// TestChangeEncodingOmitsSecret checks that a Change survives encoding, except for the hash secret, which only the
// local node may set.
func TestChangeEncodingOmitsSecret(t *testing.T) {
	want := Change{Op: NewToken, Node: "a", Shard: 3, Member: sampleCluster().Members[1], Token: sampleToken("shop"), Format: 9}
	sent := want
	sent.secret = "s"
	b, err := peerhttp.Encode(sent)
	check(t, err)
	var got Change
	check(t, peerhttp.Decode(b, &got))
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the decoded change is %+v, want %+v", got, want)
	}
}
