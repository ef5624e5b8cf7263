// Package charge says who holds a blob of a full store. A charge is a grant to an id in an account's scope.Family that no
// key and no user has. So it is mirrored, saved and swept as all grants are. docs/spec/STORAGE.md has the rules.
package charge

import (
	"encoding/binary"
	"math"

	"gavel/cas"
	"gavel/cas/scope"
)

// Kind is the end of a charge's id.
type Kind uint64

const (
	// Report charges a blob to the account's reports.
	Report Kind = 0
	// OnlyReport does that too, and keeps the account's other grants of the blob from counting.
	OnlyReport Kind = 1
	// Own charges a blob to the account, as a right to read it does.
	Own Kind = math.MaxUint64
)

// ID returns the id that is granted an account's charges of this kind.
func (k Kind) ID(account [32]byte) [32]byte {
	binary.BigEndian.PutUint64(account[len(scope.Family{}):], uint64(k))
	return account
}

// Reports returns the holder of an account's annexes whose size no other worker confirms.
func Reports(of scope.Family) scope.Family {
	of[0] = ^of[0]
	return of
}

// Count returns a function that takes grants in the order of their ids, and visits one holder after the other.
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
