package provenancesigner

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/action"
	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/provenance"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/logleaves"
)

// opened holds evidence that was read from this coordinator's own index. Because the source is trusted, its signatures
// are not checked.
type opened struct {
	builds    []lineage.Build
	blobs     lineage.Blobs
	withdrawn func(build.ID) bool
}

func (s *Server) open(p *lineage.Proof) (*opened, error) {
	list, err := logleaves.ReadUnverifiedStatus(p.Status)
	if err != nil {
		return nil, status.Errorf(codes.Unavailable, "%s has no status list yet, so it cannot tell which results were withdrawn", s.farm.Name)
	}
	// The list has all old withdrawals, and the farm state all new ones.
	withdrawn := func(id build.ID) (is bool) {
		_, _, listed := list.Withdrawn(id)
		s.farm.FSM.Read(func(st *raftfsm.State) { _, is = st.Withdrawn(id) })
		return is || listed
	}
	return &opened{p.Builds, lineage.NewBlobs(p.Blobs), withdrawn}, nil
}

// facts extracts from the evidence the provenance of a step's delivered result.
func (e *opened) facts(step lineage.Step) (*provenance.Facts, error) {
	at := slices.IndexFunc(e.builds, func(b lineage.Build) bool { return b.ID == step.Build })
	if at < 0 || len(e.builds[at].Summary) == 0 {
		return nil, errors.New("the build delivered no result")
	}
	b := e.builds[at]
	if at = slices.IndexFunc(b.Actions, func(a lineage.Action) bool { return a.Row == step.Row && len(a.Refuted) == 0 }); at < 0 {
		return nil, errors.New("this key may not read the step's command: give the key that submitted the build, or a key of the same team")
	}
	digest := b.Actions[at].Digest
	recipe, err := e.blobs.Recipe(digest)
	if err != nil {
		return nil, err
	}
	a, err := action.Decode(e.blobs[digest], e.blobs[recipe.Command.SHA256])
	if err != nil {
		return nil, err
	}
	if a.Rows() > 0 {
		return nil, fmt.Errorf("the build is a shift of %d actions: name one of them, as BUILD/0", a.Rows())
	}
	var t build.Transcript
	if err := wire.Decode(b.Transcript, &t); err != nil {
		return nil, err
	}
	result, err := resultOf(b, step.Row)
	if err != nil {
		return nil, err
	}
	f := &provenance.Facts{
		Of:  a.Provenance(action.Author{Cluster: t.Cluster, Build: b.ID, Simulated: t.Simulated, Worker: new(build.Worker)}, result),
		Row: step.Row, Transcript: sha256.Sum256(b.Transcript), Assurance: t.Build.AssuranceIn(&t.Params, step.Row), Salt: a.Silo,
	}
	f.Assurance.Withdrawn = e.withdrawn(b.ID)
	f.Inputs, err = e.blobs.Inputs(recipe.InputRoot)
	return f, err
}

// resultOf returns the delivered result of a build, or of one of its rows.
func resultOf(b lineage.Build, row int) (*build.Manifest, error) {
	whole := new(build.Manifest)
	if err := wire.Decode(b.Manifest, whole); err != nil || row == lineage.Alone {
		return whole, err
	}
	rows, err := lineage.Results(whole, b.Ends)
	if err != nil {
		return nil, err
	}
	if row >= len(rows) {
		return nil, fmt.Errorf("the shift has only %d actions", len(rows))
	}
	return rows[row], nil
}

// checkNotRefuted returns an error if a verified run of the same action contradicts a weakly checked result.
//
// A result is weakly checked in three cases. Nobody rebuilt it. Or it was built with directories kept from earlier
// builds. Or its validators were drawn from so few workers that all of them may be the builder's accomplices.
func checkNotRefuted(ctx context.Context, index lineage.Farm, f *provenance.Facts) error {
	if f.Assurance.Verdict != assurance.Unsampled && !f.Assurance.Warm && !f.Assurance.Narrowed() {
		return nil
	}
	var files []lineage.Sum
	for _, o := range f.Of.Result.Outputs {
		if o.Type == build.OutputFile {
			files = append(files, o.Digest)
		}
	}
	found, err := index.Producers(ctx, files)
	sound := map[lineage.Sum]bool{}
	for _, p := range found {
		sound[p.File] = sound[p.File] || !p.Refuted
	}
	if !f.Assurance.Withdrawn && slices.ContainsFunc(found, func(p lineage.Producer) bool { return !sound[p.File] }) {
		return refusal{errors.New("the result was refuted: a verified run of the action produced different files")}
	}
	return err
}
