package buildindex

import (
	"context"
	"math"

	"gavel/internal/display"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// entry is the index record of one build. A search uses it to decide whether to read the build. It contains no command
// and no path.
type entry struct {
	Build build.ID
	// Older is the position in the transparency log at which a search continues with the next older build. It is 0 if there
	// is no older build.
	Older                     uint64
	DateMillis, SettledMillis int64
	Requester                 build.ID
	RequesterName             string
	// Outcome is the build's outcome as its requester sees it. PublicOutcome is the outcome that other accounts see.
	Outcome, PublicOutcome string
	Workers                prefixes
	// Digests and Private hold the first bytes of the digests by which a build can be found. Digests covers those that the
	// transparency log makes public: first the action's, then the outputs'. Private covers the others: the source commits,
	// and the digests of the single actions if the build is a shift (a build of many short actions).
	Digests, Private prefixes
	Text             trigrams
	// Partial says that Outcome or the digests may be incomplete, because files were missing or there were too many outputs.
	Partial bool
}

// Code implements wire.Record.
func (e *entry) Code(c *wire.Coder) {
	c.Bytes32(&e.Build)
	c.Bytes32(&e.Requester)
	c.U64(&e.Older)
	c.I64(&e.DateMillis)
	c.I64(&e.SettledMillis)
	for _, text := range []*string{&e.RequesterName, &e.Outcome, &e.PublicOutcome} {
		c.String(text, math.MaxUint16)
	}
	for _, list := range []*[]byte{(*[]byte)(&e.Workers), (*[]byte)(&e.Digests), (*[]byte)(&e.Private), (*[]byte)(&e.Text)} {
		c.Blob(list, math.MaxUint16)
	}
	c.Bool(&e.Partial)
}

// prefixes holds the first prefixBytes bytes of several digests or ids, concatenated.
type prefixes []byte

const prefixBytes = 4

func (p *prefixes) add(digest []byte) {
	if !p.mayHave(digest, 2*prefixBytes) {
		*p = append(*p, digest[:prefixBytes]...)
	}
}

// mayHave reports whether one of the prefixes matches the first `digits` hexadecimal digits of digest. It may give a
// false positive, but never a false negative.
func (p prefixes) mayHave(digest []byte, digits int) bool {
	for ; len(p) >= prefixBytes; p = p[prefixBytes:] {
		if sharesHexPrefix(p, digest, min(digits, 2*prefixBytes)) {
			return true
		}
	}
	return false
}

// sharesHexPrefix reports whether two digests agree in their first `digits` hexadecimal digits.
func sharesHexPrefix(digest, other []byte, digits int) bool {
	whole := digits / 2
	return 2*len(digest) >= digits && string(digest[:whole]) == string(other[:whole]) && (digits%2 == 0 || digest[whole]>>4 == other[whole]>>4)
}

// entryOf builds the index entry of a build from the facts that its requester may see.
func (x *Index) entryOf(ctx context.Context, t *build.Transcript, f facts, older uint64) (*entry, error) {
	actions, err := f.actions(ctx)
	if err != nil {
		return nil, err
	}
	outputs, err := x.outputsOf(ctx, &t.Build)
	if err != nil {
		return nil, err
	}
	own, public := Dated(f.Whole(), t), (&display.Facts{Build: f.Build}).Whole()
	e := &entry{
		Build: t.Build.ID, Older: older, DateMillis: own.Date.UnixMilli(), SettledMillis: t.WallMillis,
		Requester: t.Build.Requester, RequesterName: requesterOf(t, f), Outcome: string(own.Outcome), PublicOutcome: string(public.Outcome),
		Partial: actions == nil || own.Outcome == display.Ended || len(outputs) > outputsEach*len(actions),
	}
	for i := range t.Build.Attempts {
		e.Workers.add(t.Build.Attempts[i].Worker[:])
	}
	e.Digests.add(t.Build.Terms.ActionDigest[:])
	var texts []string
	for _, a := range actions {
		texts = append(texts, textOf(a))
		for _, d := range digestsOf(a) {
			e.Private.add(d)
		}
	}
	if actions != nil {
		e.Text = trigramsOf(texts, gramBytesEach*len(actions))
	}
	for i := range outputs[:min(len(outputs), outputsEach*max(1, len(actions)))] {
		e.Digests.add(outputs[i].Digest[:])
	}
	return e, nil
}

// requesterOf returns the name that a build's requester had when it settled.
func requesterOf(t *build.Transcript, f facts) string {
	if p, ok := t.Party(t.Build.Requester); ok && p.Name != "" {
		return p.Name
	}
	return f.Build.RequesterName
}
