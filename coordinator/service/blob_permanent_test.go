package service

import (
	"context"
	"crypto"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sigstore/sigstore/pkg/signature"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/coordinator/logpublisher"
	"gavel/coordinator/storage"
	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/keys"
	"gavel/verify/tlog"
)

// finish builds a project twice with the same result, which is delivered.
func (f *farm) finish(p *project, id build.ID, content string) *build.Manifest {
	f.t.Helper()
	return f.finishAs(p, id, result(content), content)
}

// finishAs is finish for any result whose files all have this content.
func (f *farm) finishAs(p *project, id build.ID, good *build.Manifest, content string) *build.Manifest {
	f.t.Helper()
	f.draw()
	holders, assignments := f.assignments(id)
	builder, assignment := holders[0], assignments[0]
	f.commit(p, builder, id, assignment, good, attest.RoleBuilder)
	f.draw()
	holders, assignments = f.assignments(id)
	f.commit(p, holders[0], id, assignments[0], good, attest.RoleValidator)
	f.openAll()
	upload(f.t, builder, good.Bytes(), []byte(content))
	_, err := builder.Farm().Deliver(f.t.Context(), &gavelv1.DeliverRequest{Build: id[:], Lease: assignment[:]})
	check(f.t, err)
	f.draw() // the certificate
	return good
}

// statements returns a build's attestations as the requester gets them.
func (f *farm) statements(id build.ID) (bundles []string) {
	f.t.Helper()
	out, err := f.requester.Farm().Attestations(f.t.Context(), &gavelv1.GetBuildRequest{Build: id[:]})
	check(f.t, err)
	for _, a := range out.Attestations {
		bundles = append(bundles, a.Bundle)
	}
	return bundles
}

// publisher is a coordinator that starts alone with an empty directory and has applied all
// entries.
func (f *farm) publisher() *logpublisher.Publisher {
	f.t.Helper()
	signerOf := func(name string) *keys.Signer {
		s, err := signature.LoadED25519Signer(fsmtest.Key(name).Private())
		check(f.t, err)
		return &keys.Signer{Signer: s, Public: fsmtest.Key(name).PublicPKIX(), ID: fsmtest.Key(name).ID()}
	}
	g := f.Genesis
	fsm, err := raftfsm.New(g)
	check(f.t, err)
	p, err := logpublisher.Open(logpublisher.Config{
		Genesis: g, Self: fsmtest.Key("coordinator").ID(), Dir: f.t.TempDir(), Cluster: []*keys.Signer{signerOf("cluster")}, Signer: signerOf("coordinator"),
		State: fsm, Blobs: f.server.Blobs, Log: slog.New(slog.DiscardHandler),
	})
	check(f.t, err)
	fsm.Observe(p.Take)
	for i, raw := range f.Entries() {
		fsm.Apply(uint64(i+1), raw)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		p.Run(ctx)
		close(ended)
	}()
	f.t.Cleanup(func() {
		cancel()
		<-ended
		check(f.t, p.Close())
	})
	return p
}

// logged waits until a log has a build, and returns its checkpoint.
func (f *farm) logged(p *logpublisher.Publisher, id build.ID) tlog.Checkpoint {
	f.t.Helper()
	for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		l, err := p.Lookup(id)
		check(f.t, err)
		if l != nil {
			c, err := tlog.ReadUnverified(l.Summary.Checkpoint)
			check(f.t, err)
			return c
		}
		if time.Now().After(deadline) {
			f.t.Fatal("the build does not get into the log")
		}
	}
}

// Blobs that were swept from the store must not stop the log or hide statements. A
// coordinator that starts from nothing, without peers, gets the same root of the log, and
// the requester still gets every bundle.
func TestNothingWaitsForWhatWasSwept(t *testing.T) {
	f := newFarm(t)
	p := newProject(t, "int main(){}")
	id := f.submit(p, "house")
	binary := []byte("the binary")
	good := f.finish(p, id, string(binary))
	early := f.publisher()
	want := f.logged(early, id)
	f.mu.Lock()
	f.log = early
	f.mu.Unlock()
	before := f.statements(id)

	sweeper, err := storage.NewSweeper(storage.SweeperConfig{
		Retain: storage.DefaultRetention, Dir: t.TempDir(), Store: f.store, Needed: f.server.Blobs.Needed,
		Now: func() time.Time { return time.Now().Add(2 * storage.DefaultRetention) },
	})
	check(t, err)
	if blobs, _, err := sweeper.Sweep(t.Context()); err != nil || blobs != len(p.blobs) {
		t.Fatalf("%d of %d inputs were swept, %v", blobs, len(p.blobs), err)
	}
	forget(t, f.store, good.Bytes(), binary) // as once the state has let go of the build
	file, root, command, action := p.blobs[0], p.blobs[1], p.blobs[2], p.blobs[3]
	for _, raw := range [][]byte{file, root, binary} {
		if err := read(f.requester, t.Context(), raw); !errors.Is(err, cas.ErrNotFound) {
			t.Errorf("what was swept is there: %v", err)
		}
	}
	for _, raw := range [][]byte{command, action, good.Bytes()} {
		check(t, read(f.requester, t.Context(), raw))
		if err := read(f.stranger, t.Context(), raw); !errors.Is(err, cas.ErrNotFound) {
			t.Errorf("a stranger reads what is kept: %v", err)
		}
	}
	_, err = f.requester.Do(t.Context(), build.TypeSubmit, &build.Submit{Terms: p.terms("house")})
	if err == nil || !strings.Contains(err.Error(), "not all uploaded") {
		t.Errorf("submitted again without its inputs: %v", err)
	}
	after := f.statements(id)
	if len(after) != 2 || !slices.Equal(after, before) {
		t.Errorf("%d statements after the sweep, %d before", len(after), len(before))
	}
	for i, bundle := range after {
		if _, err := attest.VerifyBundle([]byte(bundle), cas.Of(binary).Sum(), f.keyOfAttempt(id, i)); err != nil {
			t.Errorf("statement %d: %v", i, err)
		}
	}
	if got := f.logged(f.publisher(), id); got != want {
		t.Errorf("after the sweep the log is %+v, before %+v", got, want)
	}
}

// newShift returns a shift and its one row.
func newShift(t *testing.T) (*project, *action.Action) {
	p := newProject(t, "int main(){}")
	row := p.action
	shift, blobs, err := action.NewShift([]*action.Action{&row}, action.RowMillis)
	check(t, err)
	p.action, p.blobs = *shift, p.blobs[:2]
	for _, raw := range blobs {
		p.blobs = append(p.blobs, raw)
	}
	root, err := tree.ParseDirectory(blobs[shift.InputRoot])
	check(t, err)
	p.bytes += uint64(root.Files[0].Digest.Size)
	return p, &row
}

// Readers rely on the row digests of a stored result.
func TestFalseRowDigestsAreNotStored(t *testing.T) {
	for claimed, honest := range map[string]bool{"0": true, "1": false, "00": false} { // exit codes
		f := newFarm(t)
		p, row := newShift(t)
		for _, code := range claimed {
			p.rows = append(p.rows, action.RowDigests([]*action.Action{row}, []*build.Manifest{{Status: build.StatusExited, ExitCode: uint32(code - '0')}})...)
		}
		m, ends, err := action.Joined([]*build.Manifest{{Status: build.StatusExited}})
		check(t, err)
		id := f.submit(p, "house")
		f.draw()
		builders, leases := f.assignments(id)
		f.commit(p, builders[0], id, leases[0], m, attest.RoleBuilder)
		f.draw()
		validators, seats := f.assignments(id)
		f.commit(p, validators[0], id, seats[0], m, attest.RoleValidator)
		f.openAll()
		upload(t, builders[0], m.Bytes(), ends)
		_, err = builders[0].Farm().Deliver(t.Context(), &gavelv1.DeliverRequest{Build: id[:], Lease: leases[0][:]})
		if (err == nil) != honest || err != nil && !strings.Contains(err.Error(), "row digests") {
			t.Errorf("digests of the exit codes %s: %v", claimed, err)
		}
	}
}

// The summary of a shift with a failed row follows from the shift's ends, so they are kept too.
func TestTheLogDoesNotWaitForSweptEnds(t *testing.T) {
	f := newFarm(t)
	p, _ := newShift(t)
	m, ends, err := action.Joined([]*build.Manifest{{Status: build.StatusExited, ExitCode: 1}})
	check(t, err)
	id := f.submit(p, "house")
	f.finishAs(p, id, m, string(ends))
	want := f.logged(f.publisher(), id)
	forget(t, f.store, m.Bytes(), ends)
	if got := f.logged(f.publisher(), id); got != want {
		t.Errorf("after the sweep the log is %+v, before %+v", got, want)
	}
}

// keyOfAttempt is its author's public key.
func (f *farm) keyOfAttempt(id build.ID, attempt int) (public crypto.PublicKey) {
	f.FSM.Read(func(s *raftfsm.State) {
		b, _ := s.Build(id)
		for _, w := range f.workers {
			if w.ID() == b.Attempts[attempt].Worker {
				public = w.Private().Public()
			}
		}
	})
	return public
}

// failingFor is a store that fails when one blob is read.
type failingFor struct {
	cas.Store
	blob cas.Digest
}

func (s failingFor) Open(ctx context.Context, d cas.Digest) (io.ReadCloser, error) {
	if d == s.blob {
		return nil, &cas.StoreError{Store: "NAME"}
	}
	return s.Store.Open(ctx, d)
}

// While a coordinator's store failed, it answered without the workers' statements, or with an error that
// sent no client to another coordinator.
func TestFailingStoreHidesNoStatement(t *testing.T) {
	f, p := newFarm(t), newProject(t, "int main(){}")
	id := f.submit(p, "house")
	good := f.finish(p, id, "the binary")
	for name, raw := range map[string][]byte{"action": p.blobs[3], "manifest": good.Bytes()} {
		config, was := f.server.Config, f.server.Blobs
		store := Store{failingFor{f.store, cas.Of(raw)}, failingFor{f.kept, cas.Of(raw)}}
		config.Blobs = NewBlobs(store, was.accounts, was.images, was.imageBlobs, f.FSM)
		if got, err := New(config).Statements(As(t.Context(), f.requester.ID()), id[:]); !cas.StoreFailed(err) {
			t.Errorf("when the %s cannot be read: %d statements, %v", name, len(got), err)
		}
	}
}
