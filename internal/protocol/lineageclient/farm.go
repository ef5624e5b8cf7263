// Package lineageclient is the client of a coordinator's Lineage service, which traces files to the steps that made them. It
// checks that answers are well-formed, but not that they are true. The coordinator encodes its messages with the same
// functions.
package lineageclient

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/internal/base/retry"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// verdictPause is the time between two questions about a step that has no verdict yet.
const verdictPause = 500 * time.Millisecond

// Client makes the calls. api.Client implements it.
type Client interface {
	Producers(context.Context, *gavelv1.ProducersRequest) (*gavelv1.ProducersResponse, error)
	StepEvidence(context.Context, *gavelv1.EvidenceRequest) (*gavelv1.EvidenceResponse, error)
}

// Farm implements lineage.Farm. It fetches the files of each build once.
type Farm struct {
	Client Client
	// Timeout is how long one call of Producers waits for steps that have no verdict yet.
	Timeout time.Duration
	// Tell, if not nil, receives notices for the user, such as why a call waits or what its answer may lack. Each notice is
	// sent once.
	Tell func(string)

	mu     sync.Mutex // guards what follows
	builds map[build.ID]lineage.Build
	told   map[string]bool
	silent []string
}

var _ lineage.Farm = (*Farm)(nil)

// Producers implements lineage.Farm. It returns the steps that made the given files. It waits for their verdicts for up
// to f.Timeout. A step that still has none is returned with the verdict assurance.Pending; the farm has no evidence
// for such a step yet.
func (f *Farm) Producers(ctx context.Context, files []lineage.Sum, beside ...lineage.Step) ([]lineage.Producer, error) {
	ask := func(files []lineage.Sum) *gavelv1.ProducersRequest {
		in := &gavelv1.ProducersRequest{Beside: StepMessages(beside)}
		for _, file := range files {
			in.Files = append(in.Files, file[:])
		}
		return in
	}
	return awaitProducers(ctx, f, files, ask, func(p lineage.Producer) lineage.Sum { return p.File })
}

// Makers is like Producers, for files at certain paths.
func (f *Farm) Makers(ctx context.Context, outputs []lineage.Output) ([]lineage.Producer, error) {
	ask := func(outputs []lineage.Output) *gavelv1.ProducersRequest {
		in := &gavelv1.ProducersRequest{}
		for _, o := range outputs {
			in.Files = append(in.Files, o.Sum[:])
			in.Paths = append(in.Paths, o.Path)
		}
		return in
	}
	return awaitProducers(ctx, f, outputs, ask, lineage.Producer.Output)
}

// Runs returns the confirmed runs of these actions.
func (f *Farm) Runs(ctx context.Context, actions []lineage.Sum) (runs []lineage.Producer, _ error) {
	for part := range slices.Chunk(actions, MaxAsked) {
		in := &gavelv1.ProducersRequest{}
		for _, action := range part {
			in.Files = append(in.Files, action[:])
			in.Paths = append(in.Paths, lineage.ActionPath)
		}
		more, err := f.producers(ctx, in)
		if err != nil {
			return nil, err
		}
		runs = append(runs, more...)
	}
	return runs, nil
}

// awaitProducers fetches the steps that produced each wanted item. For items with a step that has no verdict yet, it
// asks again until f.Timeout has passed.
func awaitProducers[T comparable](ctx context.Context, f *Farm, wanted []T, ask func([]T) *gavelv1.ProducersRequest, madeBy func(lineage.Producer) T) (out []lineage.Producer, _ error) {
	for deadline := time.Now().Add(f.Timeout); ; {
		var found []lineage.Producer
		for part := range slices.Chunk(wanted, MaxAsked) {
			more, err := f.producers(ctx, ask(part))
			if err != nil {
				return nil, err
			}
			found = append(found, more...)
		}
		wanted = nil
		pending := map[T]bool{}
		for _, p := range found {
			if made := madeBy(p); p.Assurance.Verdict == assurance.Pending && !pending[made] {
				pending[made] = true
				wanted = append(wanted, made)
			}
		}
		if len(wanted) == 0 || !time.Now().Before(deadline) {
			return append(out, found...), nil
		}
		out = append(out, slices.DeleteFunc(found, func(p lineage.Producer) bool { return pending[madeBy(p)] })...)
		f.tellOnce("Waiting for builds that have no verdict yet")
		if !retry.Pause(ctx, verdictPause) {
			return nil, ctx.Err()
		}
	}
}

func (f *Farm) producers(ctx context.Context, in *gavelv1.ProducersRequest) (out []lineage.Producer, _ error) {
	answer, err := f.Client.Producers(ctx, in)
	if err != nil {
		return nil, err
	}
	for _, name := range answer.Silent {
		f.tellOnce(Silent(name))
	}
	f.mu.Lock()
	f.silent = append(f.silent, answer.Silent...)
	f.mu.Unlock()
	for _, m := range answer.Producers {
		p, err := Producer(m)
		if err != nil {
			return nil, fmt.Errorf("invalid response from the farm: %w", err)
		}
		out = append(out, p)
	}
	return out, nil
}

// SilentCoordinator returns the name of a coordinator that was not reached when f asked which steps made a file. The
// reply may then lack that coordinator's direct answers. The result is "" if all coordinators were reached.
func (f *Farm) SilentCoordinator() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.silent) == 0 {
		return ""
	}
	return f.silent[0]
}

// Evidence implements lineage.Farm. A step that the caller may not read has no lineage.Action.
func (f *Farm) Evidence(ctx context.Context, of []lineage.Producer) (*lineage.Proof, error) {
	proof, places, has := &lineage.Proof{}, map[build.ID]int{}, map[string]bool{}
	for part := range slices.Chunk(of, MaxAsked) {
		answer, err := f.Client.StepEvidence(ctx, f.request(part))
		if status.Code(err) == codes.FailedPrecondition {
			return nil, expired{err}
		} else if err != nil {
			return nil, err
		}
		proof.Genesis, proof.Status = answer.Genesis, answer.Status
		for _, blob := range answer.Blobs {
			if !has[string(blob)] {
				has[string(blob)], proof.Blobs = true, append(proof.Blobs, blob)
			}
		}
		for _, m := range answer.Builds {
			b, err := f.build(m)
			if err != nil {
				return nil, fmt.Errorf("invalid response from the farm: %w", err)
			}
			if at, ok := places[b.ID]; ok {
				proof.Builds[at].Actions = append(proof.Builds[at].Actions, b.Actions...)
			} else {
				places[b.ID], proof.Builds = len(proof.Builds), append(proof.Builds, b)
			}
		}
	}
	return proof, nil
}

// expired is a farm's answer that it no longer has a step's evidence. It matches lineage.ErrExpired.
type expired struct{ error }

func (expired) Is(target error) bool { return target == lineage.ErrExpired }

// GRPCStatus keeps the farm's code and message.
func (e expired) GRPCStatus() *status.Status { return status.Convert(e.error) }

func (f *Farm) request(of []lineage.Producer) *gavelv1.EvidenceRequest {
	f.mu.Lock()
	defer f.mu.Unlock()
	in := &gavelv1.EvidenceRequest{}
	for _, p := range of {
		in.Of = append(in.Of, &gavelv1.Producer{Step: StepMessage(p.Step), File: p.File[:], Refuted: p.Refuted})
		if _, ok := f.builds[p.Build]; ok {
			in.Known = append(in.Known, p.Build[:])
		}
	}
	return in
}

// build converts a BuildEvidence message. If an earlier answer had the files of the same build, it uses the cached
// files.
func (f *Farm) build(m *gavelv1.BuildEvidence) (lineage.Build, error) {
	id, err := Sum(m.Id)
	if err != nil {
		return lineage.Build{}, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	b, known := f.builds[id]
	if !known {
		b = lineage.Build{ID: id, Summary: m.Summary, Transcript: m.Transcript, Manifest: m.Manifest, Ends: m.Ends, Provenances: m.Provenances}
	}
	if f.builds == nil {
		f.builds = map[build.ID]lineage.Build{}
	}
	if len(m.Actions) > 0 { // without an action it lacks the provenances
		f.builds[id] = b
	}
	for _, a := range m.Actions {
		digest, err := Sum(a.Digest)
		if err != nil {
			return b, err
		}
		b.Actions = append(b.Actions, lineage.Action{Row: int(a.Row), Digest: digest, Refuted: a.Refuted, Answer: a.Answer})
	}
	return b, nil
}

func (f *Farm) tellOnce(sentence string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.told == nil {
		f.told = map[string]bool{}
	}
	if f.Tell != nil && !f.told[sentence] {
		f.told[sentence] = true
		f.Tell(sentence)
	}
}

// Silent returns a warning that a coordinator was not reached, so that an answer may lack its direct answers and cache
// hits.
func Silent(coordinator string) string {
	return fmt.Sprintf("Coordinator %q does not answer, so its direct answers and cache hits are not known", coordinator)
}
