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
	// Report is the type of charge that counts a blob among the account's reports. Reports are side outputs of builds whose
	// size no second worker has confirmed. They are counted apart from the account's other blobs.
	Report Kind = 0
	// OnlyReport is the type of charge that counts a blob only among the account's reports, which are counted apart from
	// its other blobs. Unlike with Report, the blob is then not counted a second time if the account also has a right to
	// read it.
	OnlyReport Kind = 1
	// Own is the Kind for an account's ordinary use of the store. The blobs that the account has a right to read are also
	// counted under it.
	Own Kind = math.MaxUint64
)

// ID returns the special id under which an account's charges of type k are stored. The id is the account's own id with
// the last 8 bytes replaced by k. A blob is charged by giving that id the right to read the blob.
func (k Kind) ID(account [32]byte) [32]byte {
	binary.BigEndian.PutUint64(account[len(scope.Family{}):], uint64(k))
	return account
}

// Reports returns the id under which an account's reports are counted in the store's usage, apart from its other blobs.
// Reports are side outputs of a build, such as what the command printed, whose size no second worker has confirmed.
func Reports(of scope.Family) scope.Family {
	of[0] = ^of[0]
	return of
}

// Count works out who is charged for each blob. It returns a function that the caller must call once for every grant,
// in the order of the ids. A grant is a record that an id may read a blob. For each grant that counts as a charge, the
// function calls visit with the charged party and the blob.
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
