package actioncache

import (
	"context"
	"slices"
	"testing"

	"gavel/cas"
	"gavel/internal/protocol/sideoutputs"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// without is a world in which no account can read one blob.
type without struct {
	view
	blob cas.Digest
}

func (w without) View(build.ID) cas.Store { return w }

func (w without) Missing(_ context.Context, ds []cas.Digest) ([]cas.Digest, error) {
	return slices.DeleteFunc(slices.Clone(ds), func(d cas.Digest) bool { return d != w.blob }), nil
}

// An uploader may give any digest for an encrypted stream. A hit must not make the blob with that digest readable.
func TestAStreamIsKeptOnlyIfItsAccountHasIt(t *testing.T) {
	w, foreign := newWorld(t, build.Agreed), cas.Of([]byte("of another account"))
	w.server.config.Blobs = without{view{w}, foreign}
	m := &build.Manifest{Status: build.StatusExited}
	for d, kept := range map[cas.Digest]bool{cas.Of([]byte("its own")): true, foreign: false} {
		x := &sideoutputs.Annex{Runs: []sideoutputs.Run{{Stdout: sideoutputs.Stream{Plain: sideoutputs.BlobOf(d), Sealed: sideoutputs.BlobOf(cas.Of([]byte("noise")))}}}}
		w.delivers(m)
		w.blobs[cas.Of(wire.Encode(x))], w.build.Attempts[0].Opening.Annex = wire.Encode(x), x.Name()
		r, _, _, err := pipeline.ResultOf(w.farms, m, &x.Runs[0])
		if err != nil {
			t.Fatal(err)
		}
		r.ExecutionMetadata = w.result.ExecutionMetadata
		if err := w.server.Keep(t.Context(), Query{Caller: owner, Action: w.digest(w.action)}, &pipeline.Prepared{Action: w.farms}, r); (err == nil) != kept {
			t.Errorf("the account has the stream: %t, and the cache says %v", kept, err)
		}
	}
}
