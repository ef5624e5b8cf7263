// Package charge decides which account a blob is charged to when the store is full. A charge is stored as a grant (a
// right to read the blob) to a special id in the account's scope.Family. No key and no user has that id. So charges are
// mirrored, saved and swept like all other grants. docs/spec/STORAGE.md has the rules.
package charge

import (
	"encoding/binary"
	"math"

	"gavel/cas"
	"gavel/cas/scope"
)

// Kind is the type of a charge. It is stored at the end of the charge's id.
type Kind uint64

const (
	// Report charges a blob to the account's reports, which are counted apart from its other blobs.
	Report Kind = 0
	// OnlyReport charges a blob to the account's reports, and stops the account's other grants for that blob from being
	// counted.
	OnlyReport Kind = 1
	// Own charges a blob to the account itself, just as a right to read the blob does.
	Own Kind = math.MaxUint64
)

// ID returns the id to which an account's charges of this kind are granted.
func (k Kind) ID(account [32]byte) [32]byte {
	binary.BigEndian.PutUint64(account[len(scope.Family{}):], uint64(k))
	return account
}

// Reports returns the holder to which an account's reports are charged. Reports are the side outputs (annexes) whose
// size no second worker confirms.
func Reports(of scope.Family) scope.Family {
	of[0] = ^of[0]
	return of
}

// Count returns a function that must be called with all grants, sorted by id. That function calls visit with each blob
// and the holder to which the blob is charged.
func Count(visit func(scope.Family, cas.Digest)) func(id [32]byte, d cas.Digest) {
	var family scope.Family
	moved := map[cas.Digest]bool{}
	return func(id [32]byte, d cas.Digest) {
		if f := scope.FamilyOf(id); f != family {
			family, moved = f, map[cas.Digest]bool{}
		}
		if id == OnlyReport.ID(id) {
			moved[d] = true
		}
		if id == Report.ID(id) || id == OnlyReport.ID(id) {
			visit(Reports(family), d)
		} else if !moved[d] {
			visit(family, d)
		}
	}
}
