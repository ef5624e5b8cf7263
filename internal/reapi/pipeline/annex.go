package pipeline

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/annex"
	"gavel/raftfsm/build"
)

// MaxInlineBytes bounds the bytes of both streams together that come within a result, besides their digests. Programs
// that were written against a release read them there.
const MaxInlineBytes = 1 << 20

// Opener returns the bytes of a stream that the store has only encrypted.
type Opener func(context.Context) ([]byte, error)

// ResultOf returns what a command left as REAPI has it, with the Tree messages that it names, and all its files. run is
// nil on a farm whose rules have no annex.
func ResultOf(a *action.Action, m *build.Manifest, run *annex.Run) (r *repb.ActionResult, trees map[cas.Digest][]byte, files []cas.Digest, err error) {
	if run != nil && len(m.Outputs) == 0 { // reports, or what a command left at its time limit
		m = &build.Manifest{Status: m.Status, ExitCode: m.ExitCode, Signal: m.Signal, Outputs: run.Files}
	}
	if r, trees, err = a.Result(m); err != nil || run == nil {
		return r, trees, filesOf(m), err
	}
	r.StdoutDigest, r.StderrDigest = run.Stdout.Plain.Digest().Proto(), run.Stderr.Plain.Digest().Proto()
	if m.Status == build.StatusMissingOutput { // also for a client that does not look at the answer's status
		r.ExitCode = 1
	}
	return r, trees, filesOf(m), nil
}

// readAnnex returns the runs of a build's action, one for each row.
func (f *farm) readAnnex(ctx context.Context, a *action.Action, b *gavelv1.Build) ([]annex.Run, error) {
	if len(b.Annex) != len(build.ID{}) {
		return nil, status.Errorf(codes.Internal, "build %x was delivered without an annex", b.Id)
	}
	raw, err := f.store.patiently(ctx, cas.OfSum(build.ID(b.Annex), int64(b.AnnexBytes)), annex.MaxBytes)
	if err != nil {
		return nil, fmt.Errorf("reading the annex: %w", err)
	}
	x, err := annex.Decode(raw)
	if err == nil && len(x.Runs) != max(1, a.Rows()) {
		err = fmt.Errorf("it has %d runs", len(x.Runs))
	}
	if err != nil {
		return nil, status.Errorf(codes.Internal, "the annex of build %x: %v", b.Id, err)
	}
	return x.Runs, nil
}

// addStreams gives an answer what its command printed, and gavel's remarks. It returns the blobs of these that the
// store has.
//
// A priced pool stores them encrypted. They are stored in the clear only if the coordinators have the key too, or for
// the action cache, which has always had what a successful command printed, up to MaxInlineBytes.
func (t *translate) addStreams(ctx context.Context, a Action, answer *Answer) (stored []cas.Digest, err error) {
	r, run, room := answer.Result, answer.run, uint64(MaxInlineBytes)
	forCache := r.ExitCode == 0 && !a.cacheless && run.Stdout.Plain.Size+run.Stderr.Plain.Size <= room
	opened := map[cas.Digest][]byte{}
	for _, s := range []struct {
		annex.Stream
		inline *[]byte
		cached bool
	}{{run.Remarks, &answer.Remarks, false}, {run.Stdout, &r.StdoutRaw, forCache}, {run.Stderr, &r.StderrRaw, forCache}} {
		if s.Plain.Size == 0 {
			continue
		}
		d, sealed, fits := s.Plain.Digest(), s.Sealed.Size > 0, s.Plain.Size <= room
		open := func(ctx context.Context) ([]byte, error) {
			raw, err := t.store.patiently(ctx, s.Stored().Digest(), 2*annex.MaxStreamBytes)
			if err != nil {
				return nil, fmt.Errorf("reading what the command printed: %w", err)
			}
			return s.Open(t.key, raw)
		}
		secret := sealed && t.ownKey && !s.cached
		var plain []byte
		if fits || sealed && !secret {
			if plain, err = open(ctx); errors.Is(err, annex.ErrGarbled) { // clients try again after this code
				return nil, status.Errorf(codes.Unavailable, "%s: %v. Its worker is at fault: execute the action again", answer.source(), err)
			} else if err != nil {
				return nil, err
			}
		}
		if fits {
			if *s.inline = plain; s.inline != &answer.Remarks {
				room -= s.Plain.Size
			}
		}
		if secret {
			answer.Sealed[d] = open
			continue
		}
		if stored = append(stored, d); sealed {
			opened[d] = plain
		}
	}
	if len(opened) > 0 {
		err = t.store.PutAll(ctx, opened)
	}
	return stored, err
}

// Fault returns why a command that has ended gives no result that a client may use, or nil. The client gets what
// there is all the same.
func (a Answer) Fault() error {
	switch {
	case a.Manifest.Status == build.StatusTimeout: // Siso tries again after any other text
		return status.Error(codes.DeadlineExceeded, "execution timeout exceeded")
	case a.run == nil:
	case a.Manifest.Status == build.StatusMissingOutput:
		return status.Errorf(codes.FailedPrecondition, "the command made an output that this farm does not take: %s", bytes.TrimSpace(a.Remarks))
	case a.Result.ExitCode == 0 && (a.run.Stdout.Cut || a.run.Stderr.Cut):
		return status.Errorf(codes.FailedPrecondition, "the command printed more than %d MiB to one stream, and the rest is lost: have it write to an output", annex.MaxStreamBytes>>20)
	}
	return nil
}
