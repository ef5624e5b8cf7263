package client

import (
	"context"

	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// noteGuessable records which runs in a delivered result produced no output bytes. A validator could guess such a
// result without building. For a shift, noteGuessable needs action.EndsFile, which says how each row ended. It
// downloads that file unless the digest alone shows that all rows succeeded.
func (r *Report) noteGuessable(ctx context.Context, store cas.Store, m *build.Manifest) (err error) {
	var ends attest.Ends
	if digest, ok := attest.ShiftEnds(attest.SubjectsOf(m)); ok {
		var raw []byte
		if o := attest.EndsToRead(m); o != nil {
			if raw, err = cas.ReadAll(ctx, store, cas.OfSum(o.Digest, int64(o.Size))); err != nil {
				return err
			}
		}
		ends = attest.FindEnds(digest, raw)
	}
	runs := attest.Guessable(m, ends)
	if ends == "" {
		r.Guessable = len(runs) > 0
	} else {
		r.GuessableRows = runs
	}
	return nil
}
