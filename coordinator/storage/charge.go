package storage

import (
	"encoding/binary"
	"math"

	"gavel/cas"
	"gavel/cas/visibility"
)

// This file decides which account a blob is charged to when the store is full. A charge is stored as a grant (a right
// to read the blob) to a special id in the account's visibility.Family. No key and no user has that id. So charges are
// mirrored, saved and swept like all other grants. docs/spec/STORAGE.md has the rules.

// ChargeKind is the type of a charge. It is stored at the end of the charge's id.
type ChargeKind uint64

const (
	// ChargeReport is the type of charge that counts a blob among the account's reports. Reports are side outputs of builds whose
	// size no second worker has confirmed. They are counted apart from the account's other blobs.
	ChargeReport ChargeKind = 0
	// OnlyReport is the type of charge that counts a blob only among the account's reports, which are counted apart from
	// its other blobs. Unlike with Report, the blob is then not counted a second time if the account also has a right to
	// read it.
	OnlyReport ChargeKind = 1
	// ChargeOwn is the Kind for an account's ordinary use of the store. The blobs that the account has a right to read are also
	// counted under it.
	ChargeOwn ChargeKind = math.MaxUint64
)

// ID returns the special id under which an account's charges of type k are stored. The id is the account's own id with
// the last 8 bytes replaced by k. A blob is charged by giving that id the right to read the blob.
func (k ChargeKind) ID(account [32]byte) [32]byte {
	binary.BigEndian.PutUint64(account[len(visibility.Family{}):], uint64(k))
	return account
}

// ChargeReports returns the id under which an account's reports are counted in the store's usage, apart from its other blobs.
// Reports are side outputs of a build, such as what the command printed, whose size no second worker has confirmed.
func ChargeReports(of visibility.Family) visibility.Family {
	of[0] = ^of[0]
	return of
}

// ChargeCount works out who is charged for each blob. It returns a function that the caller must call once for every grant,
// in the order of the ids. A grant is a record that an id may read a blob. For each grant that counts as a charge, the
// function calls visit with the charged party and the blob.
func ChargeCount(visit func(visibility.Family, cas.Digest)) func(id [32]byte, d cas.Digest) {
	var family visibility.Family
	moved := map[cas.Digest]bool{}
	return func(id [32]byte, d cas.Digest) {
		if f := visibility.FamilyOf(id); f != family {
			family, moved = f, map[cas.Digest]bool{}
		}
		if id == OnlyReport.ID(id) {
			moved[d] = true
		}
		if id == ChargeReport.ID(id) || id == OnlyReport.ID(id) {
			visit(ChargeReports(family), d)
		} else if !moved[d] {
			visit(family, d)
		}
	}
}
