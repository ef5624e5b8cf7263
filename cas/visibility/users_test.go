//go:build linux

package visibility

import (
	"testing"

	"gavel/cas"
)

func TestUsersOfAnAccountAreApart(t *testing.T) {
	f := newFarm(t)
	users := &Users{Access: f.accounts}
	first, second, elsewhere := users.Add(alice, "here", 1000), users.Add(alice, "here", 1001), users.Add(alice, "there", 1000)
	own := f.put(NewView(f.store, users, first), []byte("of the first user"))
	accounts := f.put(NewView(f.store, users, alice), []byte("of the account"))
	half := f.put(f.view(first), []byte("a crash came before the account's grant"))
	for name, c := range map[string]struct {
		id    [32]byte
		d     cas.Digest
		reads bool
	}{
		"its uploader": {first, own, true}, "the account": {alice, own, true},
		"another user": {second, own, false}, "the same id on another machine": {elsewhere, own, false}, "another account": {bob, own, false},
		"the account's blob": {first, accounts, false}, "half a grant": {first, half, false},
	} {
		view := NewView(f.store, users, c.id)
		missing, err := view.Missing(t.Context(), []cas.Digest{c.d})
		if _, closed := cas.ReadAll(t.Context(), view, c.d); err != nil || (len(missing) == 0) != c.reads || (closed == nil) != c.reads {
			t.Errorf("%s: missing %v, %v; reading: %v", name, missing, err, closed)
		}
	}
	if users.AccountOf(first) != alice || users.AccountOf(alice) != alice || users.AccountOf(bob) != bob {
		t.Error("an id has the wrong account")
	}
}
