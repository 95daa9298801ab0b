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

func someToken(name string) Token {
	return Token{Name: name, Role: RoleSell, Hash: []byte(strings.Repeat(name[:1], 32))}
}

// TestTokens covers the life of a token. Each change may be repeated.
func TestTokens(t *testing.T) {
	c := someCluster()
	must := func(op Op, token Token) {
		t.Helper()
		next, err := c.Changed(Change{Op: op, Token: token})
		check(t, err)
		if again, err := next.Changed(Change{Op: op, Token: token}); again != next && op != RevokeToken || next.Revision != c.Revision+1 {
			t.Errorf("%s repeated: %v, revision %d after %d", op, err, next.Revision, c.Revision)
		}
		c, err = Parse(next.Record(), "it")
		check(t, err)
	}
	refused := func(op Op, token Token, unknown bool) {
		t.Helper()
		_, err := c.Changed(Change{Op: op, Token: token})
		if r, ok := errors.AsType[*RefusedError](err); !ok || r.Unknown != unknown {
			t.Errorf("%s %+v: %v", op, token, err)
		}
	}
	must(NewToken, someToken("shop"))
	must(NewToken, someToken("partner"))
	limited := Token{Name: "partner", Role: RoleRead, SKUPrefix: "p:", Limit: 5}
	must(SetToken, limited)
	if got := c.Tokens[0]; len(c.Tokens) != 2 || got.SKUPrefix != "p:" || string(got.Hash) != string(someToken("partner").Hash) {
		t.Errorf("the tokens are %+v", c.Tokens)
	}
	other := someToken("shop")
	other.Hash = someToken("x").Hash
	refused(NewToken, other, false)
	refused(SetToken, Token{Name: "nobody", Role: RoleRead}, true)
	refused(RevokeToken, Token{Name: "nobody"}, true)
	for _, bad := range []func(*Token){
		func(t *Token) { t.Name = "a b" }, func(t *Token) { t.Role = "king" }, func(t *Token) { t.SKUPrefix = " " }, func(t *Token) { t.Limit = -1 },
		func(t *Token) { t.Hash = t.Hash[1:] },
	} {
		token := someToken("bad")
		bad(&token)
		refused(NewToken, token, false)
	}
	must(RevokeToken, Token{Name: "shop"})
	boss := someToken("boss")
	boss.Role = RoleAdmin
	must(NewToken, boss)
	refused(RevokeToken, boss, false) // two who revoke each other would leave nobody
	refused(SetToken, Token{Name: "boss", Role: RoleSell}, false)
	for len(c.Tokens) < MaxTokens {
		c.Tokens = append(c.Tokens, someToken(fmt.Sprintf("z%04d", len(c.Tokens))))
	}
	refused(NewToken, someToken("y"), false)
	if size := len(c.Record()); size > 200_000 {
		t.Errorf("with so many tokens the cluster has %d bytes", size)
	}
}

// stranger is a process that has no certificate, where one is expected.
type stranger struct{}

func (stranger) CheckNode(string) error { return nil }
func (stranger) Unproven() bool         { return true }

// TestStrangersChangeNoTokens: while a cluster turns secure nobody makes a token that stays.
func TestStrangersChangeNoTokens(t *testing.T) {
	a := newAgreement(twoNodes(), someCluster().Members[0], someCluster())
	a.make = func(_ context.Context, by Change) (*Cluster, error) { return a.cluster.Changed(by) }
	for _, op := range []Op{NewToken, SetToken, RevokeToken} {
		_, err := a.change(WithCaller(t.Context(), stranger{}), Change{Op: op, Token: someToken("shop")})
		if _, refused := errors.AsType[*RefusedError](err); !refused || !strings.Contains(err.Error(), "--certs") {
			t.Errorf("%s: %v", op, err)
		}
	}
	for _, by := range []Change{{Op: NewToken, Token: someToken("shop")}, {Op: Drain, Node: "a"}} {
		ctx := t.Context()
		if by.Op == Drain {
			ctx = WithCaller(ctx, stranger{})
		}
		if _, err := a.change(ctx, by); err != nil {
			t.Errorf("%s: %v", by.Op, err)
		}
	}
}

// TestDocumentFixtures: nodes of other versions understand what is asked and answered.
func TestDocumentFixtures(t *testing.T) {
	formattest.Documents[struct {
		Introduction introduction
		Reply        reply
		Change       Change
		LookUp       lookUp
	}](t, "documents")
}

// TestChangeOnItsWay: a change arrives at the node that makes it, but for what only that node may want.
func TestChangeOnItsWay(t *testing.T) {
	want := Change{Op: NewToken, Node: "a", Shard: 3, Member: someCluster().Members[1], Token: someToken("shop"), Format: 9}
	sent := want
	sent.secret = "s"
	b, err := peerhttp.Encode(sent)
	check(t, err)
	var got Change
	if check(t, peerhttp.Decode(b, &got)); !reflect.DeepEqual(got, want) {
		t.Errorf("%+v arrived", got)
	}
}
