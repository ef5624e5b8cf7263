package farmtasks

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"gavel/api/seal"
	"gavel/internal/base/retry"
	"gavel/internal/base/shortid"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// errNoMatch is wrapped if an opening cannot be decrypted or does not match its commitment.
var errNoMatch = errors.New("the encrypted opening does not match its commitment")

// sealedOpening is a worker's encrypted result (the opening of its commitment), with the coordinators for which it is
// encrypted.
type sealedOpening struct {
	raftfsm.OpeningDuty
	members []build.Coordinator
}

// sealedOpenings returns the encrypted openings that this node has a key for and may decrypt now.
func (d *Duties) sealedOpenings(look *Look) map[assignmentKey]sealedOpening {
	out := make(map[assignmentKey]sealedOpening, len(look.Openings))
	for _, o := range look.Openings {
		members, named := look.Lodged[o.Build]
		if !named {
			members = look.Members
		}
		if d.indexIn(members) != 0 {
			out[assignmentKey{o.Build, o.Lease}] = sealedOpening{o, members}
		}
	}
	return out
}

// openingsByBuild returns the encrypted openings that this node may decrypt, in one group for each build. An opening is
// the data that reveals a worker's committed result.
//
// The caller runs one task for each key of the map. A group's key is made of all its assignment ids. So once some of a
// group's openings are decided, the key changes, and a new task starts for the rest.
func (d *Duties) openingsByBuild(look *Look) map[string][]sealedOpening {
	own, byBuild := d.sealedOpenings(look), map[ID][]sealedOpening{}
	for _, o := range look.Openings {
		if l, ok := own[assignmentKey{o.Build, o.Lease}]; ok {
			byBuild[o.Build] = append(byBuild[o.Build], l)
		}
	}
	return byKey(slices.Collect(maps.Values(byBuild)), func(round []sealedOpening) (key string) {
		for _, o := range round {
			key += string(o.Lease[:])
		}
		return key
	})
}

// openRound decrypts the openings of one build, and proposes the valid ones together in one Raft entry. If that
// proposal fails, or no opening is valid, openRound handles each opening separately.
func (d *Duties) openRound(ctx context.Context, round []sealedOpening) {
	if !d.awaitTurn(ctx) {
		return
	}
	var right []wire.Record
	if err := d.compute(ctx, func() {
		for _, o := range round {
			if opening, err := d.decrypt(o); err == nil {
				right = append(right, &build.OpeningOf{Build: o.Build, Lease: o.Lease, Opening: *opening})
			}
		}
	}); err != nil {
		return
	}
	if len(right) > 0 && (d.propose(ctx, build.TypeOpening, right...) == nil || !retry.Pause(ctx, retryMin)) {
		return
	}
	var each sync.WaitGroup
	for _, o := range round {
		each.Go(func() { d.open(ctx, o) })
	}
	each.Wait()
}

// decrypt decrypts an opening and checks it against the commitment. The error wraps
// errNoMatch if the worker is at fault.
func (d *Duties) decrypt(o sealedOpening) (*build.Opening, error) {
	if err := d.checkSealKey(o.members); err != nil {
		return nil, err
	}
	opening, err := seal.OpenLodgement(d.config.SealKey, int(d.indexIn(o.members))-1, len(o.members), d.cluster, o.Build, o.Lease, o.Commitment, o.Lodged)
	if errors.Is(err, seal.ErrOpen) {
		return nil, fmt.Errorf("%w: %w", errNoMatch, err)
	}
	if err != nil {
		return nil, err
	}
	if opening.Commitment(d.cluster, o.Worker, o.Build) != o.Commitment {
		return nil, fmt.Errorf("%w: the decrypted result or nonce differs from the committed one", errNoMatch)
	}
	if what := opening.Unknown(o.Rules); what != "" {
		return nil, fmt.Errorf("%w: the opening contains %s, which the build's rules do not allow", errNoMatch, what)
	}
	return opening, nil
}

// open decrypts and proposes the opening of a commitment. If the opening does not match the commitment, open instead
// collects and proposes a threshold of coordinators' signatures that confirm the mismatch. A worker may have sent the
// right opening to some coordinators and a wrong one to others. In that case the first proposal counts.
func (d *Duties) open(ctx context.Context, o sealedOpening) {
	var opening *build.Opening
	var err error
	if e := d.compute(ctx, func() { opening, err = d.decrypt(o) }); e != nil {
		return
	}
	switch {
	case err == nil:
		d.proposeUntilApplied(ctx, build.TypeOpening, &build.OpeningOf{Build: o.Build, Lease: o.Lease, Opening: *opening})
	case errors.Is(err, errNoMatch):
		d.log.Warn("asking the others about a bad opening", "build", shortid.Of(o.Build), "lease", shortid.Of(o.Lease), "error", err)
		vouches, err := d.collectVouches(ctx, o.members, build.TypeMismatch, o.Build, o.Lease, o.Commitment, d.VouchMismatch)
		if err == nil {
			d.proposeUntilApplied(ctx, build.TypeMismatch, &build.Vouched{Build: o.Build, Lease: o.Lease, Digest: o.Commitment, Vouches: vouches})
		}
	default:
		d.log.Error("cannot open what was lodged", "build", shortid.Of(o.Build), "error", err)
	}
}

// VouchMismatch signs that the opening of an assignment does not match its commitment. It
// does so only if this node's own applied state allows the decryption, and its own
// decryption shows the mismatch.
func (d *Duties) VouchMismatch(ctx context.Context, buildID, assignment ID) ([]byte, error) {
	o, ok := d.sealedOpenings(d.readState())[assignmentKey{buildID, assignment}]
	if !ok {
		return nil, errors.New("this coordinator's farm state does not yet allow decrypting the assignment's result")
	}
	var err error
	if e := d.compute(ctx, func() { _, err = d.decrypt(o) }); e != nil {
		return nil, e
	}
	if err == nil {
		return nil, errors.New("this coordinator cannot confirm a mismatch: the opening matches its commitment")
	}
	if !errors.Is(err, errNoMatch) {
		return nil, err
	}
	return d.config.Sign.Sign(build.VouchBytes(build.TypeMismatch, d.cluster, buildID, assignment, o.Commitment))
}
