package visibility

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"
	"sync"

	"gavel/cas"
)

// Family is the prefix of an account's id that the ids of the account's users share. It is long enough that nobody can
// find a key with another account's prefix.
type Family [24]byte

// FamilyOf returns the family of an account or of a user.
func FamilyOf(id [32]byte) Family { return Family(id[:len(Family{})]) }

// Users extends an Access with users, who share an account but must not read each other's blobs. A user's id is passed
// wherever an account's id is expected. The account itself may read the blobs of all its users.
type Users struct {
	Access
	accounts sync.Map // [32]byte by Family, of the accounts that have users
}

// Add registers a user of an account, and returns the user's id. The id includes the machine, because the same uid may
// be a different person on each machine.
func (u *Users) Add(account [32]byte, machine string, uid uint32) (id [32]byte) {
	u.accounts.LoadOrStore(FamilyOf(account), account)
	place := sha256.Sum256([]byte(machine))
	id = account
	copy(id[24:28], place[:])
	binary.BigEndian.PutUint32(id[28:], uid)
	return id
}

// AccountOf returns the account of a user that Add has returned. Any other id is an account itself.
func (u *Users) AccountOf(id [32]byte) [32]byte {
	if account, ok := u.accounts.Load(FamilyOf(id)); ok {
		return account.([32]byte)
	}
	return id
}

// Grant implements Access. If id is a user, both the user and the user's account get permission to read the blobs. The
// two permissions are written at the same time, so that they share one disk sync. A crash may leave only the user's
// permission, which has no effect without the account's.
func (u *Users) Grant(ctx context.Context, id [32]byte, ds []cas.Digest) error {
	account := u.AccountOf(id)
	if account == id {
		return u.Access.Grant(ctx, id, ds)
	}
	other := make(chan error, 1)
	go func() { other <- u.Access.Grant(ctx, account, ds) }()
	return errors.Join(u.Access.Grant(ctx, id, ds), <-other)
}

// MayRead implements Access.
func (u *Users) MayRead(ctx context.Context, id [32]byte, d cas.Digest) (bool, error) {
	ok, err := u.Access.MayRead(ctx, id, d)
	if account := u.AccountOf(id); ok && err == nil && account != id {
		return u.Access.MayRead(ctx, account, d)
	}
	return ok, err
}

// Unreadable implements ManyAccess.
func (u *Users) Unreadable(ctx context.Context, id [32]byte, ds []cas.Digest) ([]cas.Digest, error) {
	closed, err := unreadable(ctx, u.Access, id, ds)
	account := u.AccountOf(id)
	if err != nil || account == id {
		return closed, err
	}
	lost, err := unreadable(ctx, u.Access, account, Without(ds, closed))
	return slices.Concat(closed, lost), err
}

// Without returns the digests in ds that are not in others.
func Without(ds, others []cas.Digest) []cas.Digest {
	drop := make(map[cas.Digest]bool, len(others))
	for _, d := range others {
		drop[d] = true
	}
	return slices.DeleteFunc(slices.Clone(ds), func(d cas.Digest) bool { return drop[d] })
}
