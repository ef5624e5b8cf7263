package service

import (
	"context"

	"gavel/cas"
	"gavel/cas/visibility"
	"gavel/raftfsm/build"
)

// User returns the id of one user of an account. The methods of Blobs accept it
// in place of an account's id.
func (b *Blobs) User(account build.ID, machine string, uid uint32) build.ID {
	return b.accounts.Add(account, machine, uid)
}

// AccountOf returns the account of a user. It returns any other id unchanged.
func (b *Blobs) AccountOf(id build.ID) build.ID { return b.accounts.AccountOf(id) }

// View returns the store restricted to the blobs that an account may read.
func (b *Blobs) View(account build.ID) cas.Store {
	return visibility.NewView(b.store, b.accounts, account)
}

// Holds returns nil if an account can read an action and all its inputs, and the store has all these blobs.
func (b *Blobs) Holds(ctx context.Context, account build.ID, action cas.Digest) error {
	_, err := b.reaches.Held(ctx, account, action)
	return err
}

// Share lets an account read blobs, if the store has all of them. The caller must check that the
// account is entitled to them.
func (b *Blobs) Share(ctx context.Context, account build.ID, ds []cas.Digest) error {
	closed, err := visibility.NewView(b.store, b.accounts, account).Missing(ctx, ds)
	if err != nil || len(closed) == 0 {
		return err
	}
	gone, err := b.store.Missing(ctx, closed)
	if err != nil {
		return err
	}
	if len(gone) > 0 {
		return cas.NotFound(gone[0])
	}
	return b.accounts.Grant(ctx, account, closed)
}
