package farmtasks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// ErrNotStored is wrapped if too few coordinators find the outputs in the store.
var ErrNotStored = errors.New("the outputs are not stored")

// errRevoked is the reason recorded for a coordinator whose key is revoked. Such a coordinator is not asked, because
// its signature would not count.
var errRevoked = errors.New("the coordinator's key was revoked")

// errNewRoster says that the members have changed, so the signatures must be gathered again.
var errNewRoster = errors.New("the set of coordinators changed while their signatures were being collected")

// VouchStored signs that the outputs of an assignment are in the store. It does so only if
// this node's own applied state knows the result and its own check finds the outputs.
func (d *Duties) VouchStored(ctx context.Context, buildID, assignment ID) ([]byte, error) {
	b, attempt, err := d.deliverable(buildID, assignment)
	if err != nil {
		return nil, err
	}
	if err := d.config.Store.Stored(ctx, b, attempt); err != nil {
		return nil, fmt.Errorf("checking the store: %w", err)
	}
	found, err := d.checkOutputs(ctx, b, attempt)
	if err != nil {
		return nil, err
	}
	return d.config.Sign.Sign(found.Signed(d.cluster))
}

// checkOutputs checks an attempt's stored outputs. All honest nodes get the same result.
func (d *Duties) checkOutputs(ctx context.Context, b *build.Build, attempt int) (*build.Checked, error) {
	a := &b.Attempts[attempt]
	if d.config.Salts == nil {
		return &build.Checked{Vouched: build.Vouched{Build: b.ID, Lease: a.Lease(b.ID), Digest: a.Result()}}, nil
	}
	found, err := d.config.Salts.Check(ctx, b, attempt)
	if err != nil {
		return nil, fmt.Errorf("checking the salted digests: %w", err)
	}
	return found, nil
}

// deliverable checks that the worker with the given assignment may deliver its outputs now. For that, the worker must
// have revealed its result, and the build must have a verdict. It returns the build, and the index of the worker's
// attempt in the build.
func (d *Duties) deliverable(buildID, assignment ID) (*build.Build, int, error) {
	b, ok := d.config.Source.Build(buildID)
	if !ok {
		return nil, 0, errors.New("this coordinator does not know the build")
	}
	attempt := slices.IndexFunc(b.Attempts, func(a build.Attempt) bool { return a.Lease(b.ID) == assignment })
	if attempt < 0 || b.Attempts[attempt].State != build.AttemptOpened || b.Verdict == 0 {
		return nil, 0, errors.New("this assignment is not expected to deliver outputs now")
	}
	return b, attempt, nil
}

// CollectStored gets a majority of the coordinators to sign that the outputs of an assignment are stored, and proposes
// those signatures. It returns at once if the farm state already has them. If too few coordinators sign before ctx
// ends, the error wraps ErrNotStored and gives their reasons.
func (d *Duties) CollectStored(ctx context.Context, buildID, assignment ID) error {
	for {
		if err := d.collectStored(ctx, d.roster(), buildID, assignment); !errors.Is(err, errNewRoster) {
			return err
		}
	}
}

// collectStored makes one attempt of CollectStored with the given coordinators. It fails with errNewRoster if the
// roster changes meanwhile.
func (d *Duties) collectStored(ctx context.Context, members []build.Coordinator, buildID, assignment ID) error {
	b, attempt, err := d.deliverable(buildID, assignment)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotStored, err)
	}
	a := &b.Attempts[attempt]
	if a.Stored {
		return nil
	}
	proof, err := d.checkOutputs(ctx, b, attempt)
	if err == nil {
		proof.Vouches, err = d.collectVouches(ctx, members, build.TypeStored, buildID, assignment, proof.Finding(), d.VouchStored)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotStored, err)
	}
	back := backoff()
	for {
		err := d.propose(ctx, build.TypeStored, proof)
		if err == nil {
			return nil
		}
		if now, ok := d.config.Source.Build(buildID); ok && now.Attempts[attempt].Stored {
			return nil
		} else if ok && len(now.Attempts) != len(b.Attempts) {
			return fmt.Errorf("%w: new validators were chosen for the build while signatures were being collected", ErrNotStored)
		}
		if !d.isRoster(members) {
			return errNewRoster
		}
		if !back.Pause(ctx) {
			return fmt.Errorf("recording that the outputs are stored: %w", err)
		}
	}
}

// collectVouches gathers a threshold of coordinators' signatures on build.VouchBytes, sorted by id. The function `own` makes
// this node's signature. A coordinator that refuses may only be behind, so it is asked again until ctx ends. The error
// then contains each coordinator's last reason.
func (d *Duties) collectVouches(ctx context.Context, members []build.Coordinator, kind build.Type, buildID, assignment, digest ID,
	own func(ctx context.Context, buildID, assignment ID) ([]byte, error)) ([]build.Vouch, error) {
	var calls sync.WaitGroup
	defer calls.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	msg := build.VouchBytes(kind, d.cluster, buildID, assignment, digest)
	answers := make(chan answer)
	for i := range members {
		calls.Go(func() {
			d.askUntilSigned(ctx, i, answers, func(ctx context.Context) (sig []byte, err error) {
				if slices.Contains(d.seen.Load().Revoked, members[i].ID) {
					return nil, errRevoked
				}
				if members[i].ID == d.config.Self {
					sig, err = own(ctx, buildID, assignment)
				} else {
					sig, err = d.config.Peers.Vouch(ctx, members[i].ID, kind, buildID, assignment)
				}
				if err == nil {
					err = wire.VerifySignature(members[i].Key, msg, sig)
				}
				return sig, err
			})
		})
	}
	t := beacon.Threshold(len(members))
	var vouches []build.Vouch
	reasons := make([]error, len(members))
	for len(vouches) < t {
		select {
		case a := <-answers:
			if kind == build.TypeStored && !d.isRoster(members) {
				return nil, errNewRoster
			}
			reasons[a.from] = nil
			if a.err != nil {
				reasons[a.from] = fmt.Errorf("%s: %w", members[a.from].Name, a.err)
				continue
			}
			vouches = append(vouches, build.Vouch{Coordinator: members[a.from].ID, Signature: a.sig})
		case <-ctx.Done():
			return nil, fmt.Errorf("%d of %d coordinators have signed, but %d are needed: %w", len(vouches), len(members), t, errors.Join(append(reasons, ctx.Err())...))
		}
	}
	slices.SortFunc(vouches, func(a, b build.Vouch) int { return wire.Compare32(a.Coordinator, b.Coordinator) })
	return vouches, nil
}

// answer is one coordinator's answer to a request for its signature.
type answer struct {
	from int // its position in the roster
	sig  []byte
	err  error
}

// askUntilSigned asks a coordinator until it signs or ctx ends, and sends every answer to answers.
func (d *Duties) askUntilSigned(ctx context.Context, from int, answers chan<- answer, call func(context.Context) ([]byte, error)) {
	b := backoff()
	for {
		bounded, cancel := context.WithTimeout(ctx, peerTimeout)
		sig, err := call(bounded)
		cancel()
		select {
		case answers <- answer{from, sig, err}:
		case <-ctx.Done():
			return
		}
		if err == nil || !b.Pause(ctx) {
			return
		}
	}
}
