package reapiserver

import (
	"bytes"
	"slices"
	"sync"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/protocol/sideoutputs"
	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

func TestAResultComesOnceWithItsView(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	put := func(k fsmtest.Key, raw []byte) cas.Digest {
		check(t, r.Farm.Blobs.View(k.ID()).Put(t.Context(), cas.Of(raw), bytes.NewReader(raw)))
		return cas.Of(raw)
	}
	file := func(path string, d cas.Digest) build.Output {
		return build.Output{Path: path, Type: build.OutputFile, Digest: d.Sum(), Size: uint64(d.Size)}
	}
	small, sealed := []byte("small"), []byte("sealed")
	m := build.Manifest{Status: build.StatusExited, Outputs: []build.Output{
		file("large", put(requester, make([]byte, attachedBytes))), file("small", put(requester, small)),
	}}
	stream := sideoutputs.Stream{Plain: sideoutputs.BlobOf(put(requester, []byte("plain"))), Sealed: sideoutputs.BlobOf(put(requester, sealed))}
	x := wire.Encode(&sideoutputs.Annex{Runs: []sideoutputs.Run{{Stdout: stream}}})
	foreign := build.Manifest{Status: build.StatusExited, Outputs: []build.Output{file("theirs", put(other, []byte("theirs")))}}
	view := func(id string, of fsmtest.Key, manifest []byte, delivered bool) *gavelv1.Build {
		account, sum, beside := of.ID(), put(requester, manifest).Sum(), put(requester, x).Sum()
		return &gavelv1.Build{
			Id: []byte(id), Requester: account[:], Delivered: delivered,
			Manifest: sum[:], ManifestBytes: uint64(len(manifest)), Annex: beside[:], AnnexBytes: uint64(len(x)),
		}
	}
	early := view("b", requester, m.Bytes(), false)
	early.EarlyManifest, early.EarlyManifestBytes = early.Manifest, early.ManifestBytes
	a, whole := newAttacher(requester.ID(), r.Farm.Blobs.View(requester.ID())), [][]byte{m.Bytes(), x, sealed, small}
	for _, c := range []struct {
		name     string
		view     *gavelv1.Build
		want     [][]byte
		optional []byte // an error may end the reading before it
	}{
		{"not delivered", view("a", requester, m.Bytes(), false), nil, nil},
		{"delivered", view("a", requester, m.Bytes(), true), whole, nil},
		{"a second watch", view("a", requester, m.Bytes(), true), nil, nil},
		{"early", early, whole, nil},
		{"delivered after early", view("b", requester, m.Bytes(), true), nil, nil},
		{"another account's build", view("c", other, m.Bytes(), true), nil, nil},
		{"another account's blob", view("d", requester, foreign.Bytes(), true), [][]byte{foreign.Bytes(), x}, sealed},
	} {
		sent := &gavelv1.Watched{Build: c.view}
		check(t, a.send(t.Context(), sent, func(*gavelv1.Watched) error { return nil }))
		got := slices.DeleteFunc(sent.Blobs, func(raw []byte) bool { return bytes.Equal(raw, c.optional) })
		slices.SortFunc(got, bytes.Compare)
		slices.SortFunc(c.want, bytes.Compare)
		if !slices.EqualFunc(got, c.want, bytes.Equal) {
			t.Errorf("%s: %.40q, want %.40q", c.name, got, c.want)
		}
	}
}

func TestAStalledStreamHoldsFewResults(t *testing.T) {
	t.Parallel()
	account, manifest := requester.ID(), (&build.Manifest{Status: build.StatusExited}).Bytes()
	store, sum := newRig(t).Farm.Blobs.View(account), cas.Of(manifest).Sum()
	check(t, store.Put(t.Context(), cas.Of(manifest), bytes.NewReader(manifest)))
	a, holds, read := newAttacher(account, store), make(chan bool), make(chan struct{})
	var all sync.WaitGroup
	show := func(id byte) bool {
		v := &gavelv1.Build{Id: []byte{id}, Requester: account[:], Delivered: true, Manifest: sum[:], ManifestBytes: uint64(len(manifest))}
		all.Go(func() {
			_ = a.send(t.Context(), &gavelv1.Watched{Build: v}, func(m *gavelv1.Watched) error {
				holds <- len(m.Blobs) > 0
				<-read
				return nil
			})
		})
		return <-holds
	}
	for id := range byte(maxAttaching + 2) {
		if got := show(id); got != (id < maxAttaching) {
			t.Errorf("view %d holds blobs: %v", id, got)
		}
	}
	close(read)
	all.Wait()
	if !show(255) {
		t.Error("a view has no blobs after the client has read the others")
	}
	all.Wait()
}
