package service

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
)

func annexedProject(t *testing.T, test bool) *project {
	p := newProject(t, "int main(){}")
	p.action.Annexed, p.action.Test = true, test
	p.encode(t, p.blobs[:2]...)
	return p
}

// prints makes the workers of a project commit to an annex with this standard output, and returns the annex.
func (p *project) prints(stdout []byte, m *build.Manifest) []byte {
	x := &sideoutputs.Annex{Runs: []sideoutputs.Run{{Stdout: sideoutputs.Stream{Plain: sideoutputs.BlobOf(cas.Of(stdout))}, TookMillis: 1}}}
	p.annex = x.Claim([]*action.Action{&p.action}, []*build.Manifest{m}, func(int) bool { return false })
	return wire.Encode(x)
}

func TestAnAnnexIsDeliveredWithItsResult(t *testing.T) {
	f, ctx := newFarm(t), t.Context()
	f.server.Early = true
	p, m, stdout := annexedProject(t, false), &build.Manifest{Status: build.StatusExited}, []byte("hello")
	raw := p.prints(stdout, m)
	id := f.submit(p, "house")
	shown := func() *gavelv1.Build {
		b, err := f.requester.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
		check(t, err)
		return b
	}
	f.draw()
	holders, leases := f.assignments(id)
	builder, lease := holders[0], leases[0]
	o := f.commit(p, builder, id, lease, m, attest.RoleBuilder)
	if builder.put(ctx, raw) == nil {
		t.Error("a worker stored its annex before it was asked")
	}
	early := &gavelv1.DeliverEarlyRequest{Build: id[:], Lease: lease[:], Opening: wire.Encode(o), Manifest: m.Bytes(), Annex: wire.Encode(new(sideoutputs.Annex))}
	if _, err := builder.Farm().DeliverEarly(ctx, early); err == nil {
		t.Error("another annex was taken early")
	}
	early.Annex = raw
	if r, err := builder.Farm().DeliverEarly(ctx, early); err != nil || r.Delivered || shown().Annex != nil {
		t.Errorf("without its stream: %v %v", r, err)
	}
	check(t, builder.put(ctx, stdout))
	if r, err := builder.Farm().DeliverEarly(ctx, early); err != nil || !r.Delivered {
		t.Fatal(r, err)
	}
	if b := shown(); !bytes.Equal(b.Annex, o.Annex.Sum[:]) || b.StreamsCompared != nil {
		t.Errorf("before the verdict: %v", b)
	}
	f.draw()
	holders, leases = f.assignments(id)
	f.commit(p, holders[0], id, leases[0], m, attest.RoleValidator)
	f.openAll()
	_, err := builder.Farm().Deliver(ctx, &gavelv1.DeliverRequest{Build: id[:], Lease: lease[:]})
	check(t, err)
	if b := shown(); !bytes.Equal(b.Annex, o.Annex.Sum[:]) || !bytes.Equal(b.StreamsCompared, []byte{sideoutputs.StdoutCompared | sideoutputs.StderrCompared}) {
		t.Errorf("after the verdict: %v", b)
	}
	needed, err := f.server.Blobs.Needed(ctx)
	check(t, err)
	for _, blob := range [][]byte{raw, stdout} {
		check(t, read(f.requester, ctx, blob))
		if err := read(f.stranger, ctx, blob); !errors.Is(err, cas.ErrNotFound) || !needed[cas.Of(blob).Hash] {
			t.Errorf("%q may be swept, or a stranger reads it: %v", blob, err)
		}
	}
}

// An uploader must not get another stream delivered under the digest that the others have.
func TestAWrongAnnexIsNotStored(t *testing.T) {
	for want, change := range map[string]func(*build.Annexed){
		"do not match the worker's revealed result": func(x *build.Annexed) { x.Streams[0].Digest[0]++ },
		"lacks side outputs":                        func(x *build.Annexed) { *x = build.Annexed{} },
		"not uploaded":                              nil,
	} {
		f := newFarm(t)
		p, m, stdout := annexedProject(t, false), &build.Manifest{Status: build.StatusExited}, []byte("hello")
		blobs := [][]byte{m.Bytes(), p.prints(stdout, m)}
		if change != nil {
			change(&p.annex)
			blobs = append(blobs, stdout)
		}
		id := f.submit(p, "house")
		f.draw()
		builders, leases := f.assignments(id)
		f.commit(p, builders[0], id, leases[0], m, attest.RoleBuilder)
		f.draw()
		validators, seats := f.assignments(id)
		f.commit(p, validators[0], id, seats[0], m, attest.RoleValidator)
		f.openAll()
		if !p.annex.Present() {
			blobs = blobs[:1]
		}
		upload(t, builders[0], blobs...)
		if _, err := builders[0].Farm().Deliver(t.Context(), &gavelv1.DeliverRequest{Build: id[:], Lease: leases[0][:]}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestOnlyTestsGoWithoutRebuilds(t *testing.T) {
	f := newFarm(t)
	for _, test := range []bool{false, true} {
		p := annexedProject(t, test)
		upload(t, f.requester, p.blobs...)
		terms := p.terms("house")
		terms.SamplePPM = 0
		if _, err := f.requester.Do(t.Context(), build.TypeSubmit, &build.Submit{Terms: terms}); (err == nil) != test {
			t.Errorf("a test is %t: %v", test, err)
		}
	}
}
