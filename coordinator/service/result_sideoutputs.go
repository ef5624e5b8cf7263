package service

import (
	"context"
	"errors"
	"fmt"

	"gavel/api/action"
	"gavel/cas"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// listing is a blob that lists the other blobs of a result. It is either a manifest or an annex. A manifest lists the
// output files. An annex lists the side outputs, such as what the command printed.
type listing struct {
	cas.Digest
	annex     bool
	blobBytes uint64 // what the opening says of an annex
}

// listingsOf returns the digests of the manifest and, if there is one, the annex of the result that a worker has
// revealed in o.
func listingsOf(o *build.Opening) []listing {
	out := []listing{{Digest: manifestDigest(&o.Summary)}}
	if o.Annex.Present() {
		out = append(out, listing{sideoutputs.Digest(&o.Annex), true, o.Annex.BlobBytes})
	}
	return out
}

// listed returns the digests in a listing, if the account may read that listing.
func (b *Blobs) listed(ctx context.Context, account build.ID, l listing) ([]cas.Digest, error) {
	return l.read(ctx, b.View(account))
}

// read returns the blobs that the listing names.
func (l listing) read(ctx context.Context, from cas.Store) ([]cas.Digest, error) {
	if l.annex {
		x, err := readAnnex(ctx, from, l.Digest)
		if err != nil {
			return nil, err
		}
		blobs := x.Blobs()
		return blobs, checkSizes(blobs, l.blobBytes)
	}
	m, err := readManifest(ctx, from, l.Digest)
	if err != nil {
		return nil, err
	}
	return filesOf(m), nil
}

// checkSizes returns an error if the blobs of an annex (a result's side outputs) are larger than the worker declared in
// its opening.
func checkSizes(blobs []cas.Digest, left uint64) error {
	for _, d := range blobs {
		if uint64(d.Size) > left {
			return errors.New("the side outputs list more bytes than the worker's revealed result says")
		}
		left -= uint64(d.Size)
	}
	return nil
}

// filesOf returns the digests of a manifest's files.
func filesOf(m *build.Manifest) (out []cas.Digest) {
	for i := range m.Outputs {
		if o := &m.Outputs[i]; o.Type == build.OutputFile {
			out = append(out, cas.OfSum(o.Digest, int64(o.Size)))
		}
	}
	return out
}

func readAnnex(ctx context.Context, from cas.Store, d cas.Digest) (*sideoutputs.Annex, error) {
	raw, err := readBlob(ctx, from, d, sideoutputs.MaxBytes)
	if err != nil {
		return nil, fmt.Errorf("reading the side outputs: %w", err)
	}
	return sideoutputs.Decode(raw)
}

// checkOpening checks what a worker has revealed in o against the build's action and the worker's upload. It checks the
// list of side outputs (the annex), and, for a build of many actions, the digest of each action's result. It must
// succeed before the result counts as stored, because readers trust that data from then on.
func (b *Blobs) checkOpening(ctx context.Context, of *build.Build, worker build.ID, o *build.Opening, u *uploadedResult) error {
	if len(o.Rows) == 0 && !of.Rules.Has(build.RuleAnnex) {
		return nil
	}
	a, _, err := b.actionOf(ctx, of)
	if err != nil {
		return err
	}
	if wanted := a.Annexed && of.Rules.Has(build.RuleAnnex); wanted != o.Annex.Present() {
		return errors.New("the opening lacks side outputs that the action requires, or has side outputs that the action does not allow")
	}
	if len(o.Rows) == 0 && !o.Annex.Present() {
		return nil
	}
	actions, results := []*action.Action{a}, []*build.Manifest{u.manifest}
	if a.Rows() > 0 || len(o.Rows) > 0 {
		if actions, results, err = b.checkedRows(ctx, a, worker, o, u.manifest); err != nil {
			return err
		}
	}
	if u.annex == nil {
		return nil
	}
	var private bool
	b.fsm.Read(func(st *raftfsm.State) { private = isPrivate(st, of.Terms.Pool) })
	return u.annex.Check(&o.Annex, actions, results, !private)
}

// isPrivate reports whether a pool is a private one.
func isPrivate(st *raftfsm.State, name string) bool {
	pool, ok := st.Pool(name)
	return ok && pool.Lane == build.LaneHouse
}

// checkOnce refuses terms with a sampling rate of 0, unless t.Once is set or all the actions are tests. A rate of
// 0 means that no validator rebuilds the action. Without this check, a program that forgot to set the rate would
// get an unchecked build.
func (b *Blobs) checkOnce(ctx context.Context, t *build.Terms, a *action.Action) build.Outcome {
	if t.SamplePPM > 0 || t.Once {
		return build.Outcome{}
	}
	actions := []*action.Action{a}
	if a.Rows() > 0 {
		var err error
		if actions, err = a.ReadRows(func(d cas.Digest) ([]byte, error) { return cas.ReadAll(ctx, b.store, d) }); err != nil {
			return build.Refuse(build.CodeRefused, "the build's inputs cannot be used: %v", err)
		}
	}
	for _, one := range actions {
		if !one.Test {
			return build.Refuse(build.CodeRefused, "the sampling rate is 0 ppm, want 1 to 1000000: only tests may skip rebuilds")
		}
	}
	return build.Outcome{}
}
