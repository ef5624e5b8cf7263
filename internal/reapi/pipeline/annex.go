package pipeline

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
)

// MaxInlineBytes limits the total size of stdout and stderr that a result carries inline, in addition to their
// digests. Clients written for earlier releases read the inline copies.
const MaxInlineBytes = 1 << 20

// Opener fetches and decrypts a stream, such as stdout, that the store has only in encrypted form.
type Opener func(context.Context) ([]byte, error)

// ResultOf converts a command's result to a REAPI ActionResult. It also returns the Tree messages that the result refers to, and
// the digests of all output files. `run` holds the side outputs, and is nil if they are unknown.
func ResultOf(a *action.Action, m *build.Manifest, run *sideoutputs.Run) (r *repb.ActionResult, trees map[cas.Digest][]byte, files []cas.Digest, err error) {
	if run != nil && len(run.Files) > 0 {
		m = withSideOutputs(m, run.Files)
	}
	if r, trees, err = a.Result(m); err != nil || run == nil {
		return r, trees, filesOf(m), err
	}
	r.StdoutDigest, r.StderrDigest = run.Stdout.Plain.Digest().Proto(), run.Stderr.Plain.Digest().Proto()
	if m.Status == build.StatusMissingOutput { // a client that ignores the response's status must still see a failure
		r.ExitCode = 1
	}
	return r, trees, filesOf(m), nil
}

// withSideOutputs returns a result that also has the files that no other machine has compared: a test's reports, declared
// logs, or the files written before a timeout. A side output never replaces a file of the result.
func withSideOutputs(m *build.Manifest, side []build.Output) *build.Manifest {
	all := slices.Concat(m.Outputs, side)
	slices.SortStableFunc(all, func(a, b build.Output) int { return strings.Compare(a.Path, b.Path) })
	all = slices.CompactFunc(all, func(a, b build.Output) bool { return a.Path == b.Path })
	return &build.Manifest{Status: m.Status, ExitCode: m.ExitCode, Signal: m.Signal, Outputs: all}
}

// readAnnex reads a build's side outputs. It returns one run for each row of a shift, or one run for a single action.
func (f *farm) readAnnex(ctx context.Context, a *action.Action, b *gavelv1.Build) ([]sideoutputs.Run, error) {
	if len(b.Annex) != len(build.ID{}) {
		return nil, status.Errorf(codes.Internal, "build %x was delivered without its side outputs", b.Id)
	}
	raw, err := f.store.patiently(ctx, cas.OfSum(build.ID(b.Annex), int64(b.AnnexBytes)), sideoutputs.MaxBytes)
	if err != nil {
		return nil, fmt.Errorf("reading the side outputs: %w", err)
	}
	x, err := sideoutputs.Decode(raw)
	if err == nil && len(x.Runs) != max(1, a.Rows()) {
		err = fmt.Errorf("found the records of %d commands, but the build has %d", len(x.Runs), max(1, a.Rows()))
	}
	if err != nil {
		return nil, status.Errorf(codes.Internal, "the side outputs of build %x: %v", b.Id, err)
	}
	return x.Runs, nil
}

// addStreams adds the command's stdout and stderr and gavel's remarks to an answer. It returns the digests of the
// streams that are stored unencrypted.
//
// A priced pool stores the streams encrypted. addStreams also stores a plain copy if the coordinators have the key, or if the
// action cache needs the copy. The cache needs a successful command's stdout and stderr if together they fit in MaxInlineBytes.
func (t *translate) addStreams(ctx context.Context, a Action, answer *Answer) (stored []cas.Digest, err error) {
	r, run, room := answer.Result, answer.run, uint64(MaxInlineBytes)
	forCache := r.ExitCode == 0 && !a.cacheless && run.Stdout.Plain.Size+run.Stderr.Plain.Size <= room
	opened := map[cas.Digest][]byte{}
	for _, s := range []struct {
		sideoutputs.Stream
		inline *[]byte
		cached bool
	}{{run.Remarks, &answer.Remarks, false}, {run.Stdout, &r.StdoutRaw, forCache}, {run.Stderr, &r.StderrRaw, forCache}} {
		if s.Plain.Size == 0 {
			continue
		}
		d, sealed, fits := s.Plain.Digest(), s.Sealed.Size > 0, s.Plain.Size <= room
		open := t.opener(s.Stream)
		secret := sealed && t.ownKey && !s.cached
		var plain []byte
		if fits || sealed && !secret {
			if plain, err = open(ctx); errors.Is(err, sideoutputs.ErrGarbled) { // use Unavailable, because clients retry on that code
				return nil, status.Errorf(codes.Unavailable, "%s: %v. The worker is at fault: execute the action again", answer.source(), err)
			} else if err != nil {
				return nil, err
			}
		}
		if fits {
			*s.inline = plain
			if s.inline != &answer.Remarks {
				room -= s.Plain.Size
			}
		}
		if secret {
			answer.Sealed[d] = open
			continue
		}
		stored = append(stored, d)
		if sealed {
			opened[d] = plain
		}
	}
	if len(opened) > 0 {
		err = t.store.PutAll(ctx, opened)
	}
	return stored, err
}

// opener returns a stream's Opener. A proxy keeps the Opener for a long time, so it must not hold on to the Answer.
func (t *translate) opener(s sideoutputs.Stream) Opener {
	return func(ctx context.Context) ([]byte, error) {
		raw, err := t.store.patiently(ctx, s.Stored().Digest(), 2*sideoutputs.MaxStreamBytes)
		if err != nil {
			return nil, fmt.Errorf("reading the command's output: %w", err)
		}
		return s.Open(t.key, raw)
	}
}

// Fault returns the reason why a finished command's result is unusable, or nil. The client still gets the
// partial result.
func (a Answer) Fault() error {
	switch {
	case a.Manifest.Status == build.StatusTimeout: // keep this message: Siso retries if it differs
		return status.Error(codes.DeadlineExceeded, "execution timeout exceeded")
	case a.run == nil:
	case a.Manifest.Status == build.StatusMissingOutput:
		return status.Errorf(codes.FailedPrecondition, "the command made an output that this farm does not accept: %s", bytes.TrimSpace(a.Remarks))
	case a.Result.ExitCode == 0 && (a.run.Stdout.Cut || a.run.Stderr.Cut):
		return status.Errorf(codes.FailedPrecondition, "the command printed more than %d MiB to stdout or stderr, and the rest is lost: write to an output file instead", sideoutputs.MaxStreamBytes>>20)
	}
	return nil
}
