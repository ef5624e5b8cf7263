package actioncache

import (
	"context"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/internal/protocol/assurancepb"
	"gavel/internal/reapi/tokens"
	"gavel/raftfsm/build"
)

// withTokens returns the token of the following calls, and the orders that have ended.
func (w *team) withTokens() (*Token, map[build.ID]bool) {
	token, ended := new(Token), map[build.ID]bool{}
	w.server.config.Client = func(context.Context) (Token, bool) { return *token, false }
	w.server.config.Valid = func(order build.ID) bool { return !ended[order] }
	return token, ended
}

// Somebody uploaded a false result with the token of a lost laptop, and it outlasted the revocation.
func TestAnUploadEndsWithItsToken(t *testing.T) {
	w := newTeam(t, build.Agreed, true)
	token, ended := w.withTokens()
	w.must(w.offer(owner, assurancepb.Client, "", w.made("by the key")))
	token.Order = build.ID{1}
	w.must(w.offer(owner, assurancepb.Client, "", w.made("by the laptop")))
	token.Order = build.ID{2}
	w.wants(owner, assurancepb.Client, "", "by the laptop")
	ended[build.ID{1}] = true
	w.wants(owner, assurancepb.Client, "", "by the key")
	w.wants(mate, assurancepb.Client, "", "by the key")
}

func TestTheLimitsOfAToken(t *testing.T) {
	w := newTeam(t, build.Agreed, true)
	token, _ := w.withTokens()
	w.must(w.offer(owner, assurancepb.Client, "", w.made("first")))
	*token = Token{build.ID{1}, tokens.ReadOnly}
	if err := w.offer(owner, assurancepb.Client, "", w.made("second")); status.Code(err) != codes.PermissionDenied || w.server.TakesUploads(w.from(owner, assurancepb.Client)) {
		t.Errorf("a read-only token uploads: %v", err)
	}
	w.wants(owner, assurancepb.Client, "", "first")
	token.Limits = tokens.IgnoreUploads
	w.wants(owner, assurancepb.Client, "", "")
	w.built()
	w.wants(owner, assurancepb.Client, "", "right")
}
