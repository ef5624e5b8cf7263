package client

import (
	"context"

	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// noteGuessable says what of a delivered result can be guessed. It reads a shift's ends if their digest does not tell them.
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
	if runs := attest.Guessable(m, ends); ends == "" {
		r.Guessable = len(runs) > 0
	} else {
		r.GuessableRows = runs
	}
	return nil
}
