package client

import (
	"bytes"
	"context"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
)

// identity finds the account to which a connection's key belongs. An account's id is the hash of its first key, so
// after a key rotation the client must ask the farm for the id.
type identity struct {
	keyID [32]byte
	ask   func(context.Context) ([32]byte, error) // api.Client.Account, which keeps the answer
}

// accountFor returns the caller's account id, for deciding which of `builds` are the caller's. If builds is empty, or one of
// them has the key's hash as its requester or worker, accountFor returns that hash without asking the farm. This is
// safe because no other account can ever have that key.
func (i identity) accountFor(ctx context.Context, builds ...*gavelv1.Build) (account, error) {
	if first := account(i.keyID); len(builds) == 0 || slices.ContainsFunc(builds, first.hasPartIn) {
		return first, nil
	}
	return i.account(ctx)
}

func (i identity) account(ctx context.Context) (account, error) {
	id, err := i.ask(ctx)
	return id, refusal.Plain(err)
}

// account is the id of an account.
type account [32]byte

func (a account) is(id []byte) bool { return bytes.Equal(id, a[:]) }

func (a account) owns(b *gavelv1.Build) bool { return a.is(b.Requester) }

func (a account) worksOn(b *gavelv1.Build) bool {
	return slices.ContainsFunc(b.Attempts, func(at *gavelv1.Attempt) bool { return a.is(at.WorkerId) })
}

func (a account) hasPartIn(b *gavelv1.Build) bool { return a.owns(b) || a.worksOn(b) }

func (a account) ran(at *gavelv1.Attempt) bool { return a.is(at.WorkerId) && len(at.Result) > 0 }
