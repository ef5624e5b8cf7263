package build

// Several attempts may have the delivered result. The farm asks some of them to upload
// it (holders). The statements of others count as evidence (Agreeing). A claim lists
// the classes of machines on which the result came out (Claim). These three sets differ
// on purpose.

// Has says that an attempt opened the delivered result. For a build that failed because
// nobody delivered, it is the result that should have been delivered. Rechecks count
// too, and so do attempts whose worker is slashed.
func (b *Build) Has(a *Attempt) bool {
	return a.State == AttemptOpened && a.Result() == b.Delivered
}

// Agreeing lists the indexes of the attempts whose opened result is the delivered one,
// in order. The worker of each must have signed a provenance statement. Rechecks are
// left out, because they make no statement, and so are those that lacked the bytes.
func (b *Build) Agreeing() []int {
	if !b.Delivers {
		return nil
	}
	var out []int
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.Round != RoundRecheck && b.Confirms(a) {
			out = append(out, i)
		}
	}
	return out
}

// holders lists the indexes of the attempts that may be asked to upload the delivered
// result, in the order in which they are asked: builder, validators, panel, but see confirmedFirst. Workers
// that are slashed are left out.
func (b *Build) holders() []int {
	var out []int
	for _, round := range []Round{RoundFirst, RoundPanel} {
		for seat := uint32(0); seat <= max(b.seats()+1, b.PanelSeats); seat++ {
			for i := range b.Attempts {
				if a := &b.Attempts[i]; a.Round == round && a.Seat == seat && !a.Slashed && b.Has(a) {
					out = append(out, i)
				}
			}
		}
	}
	return b.confirmedFirst(out)
}
