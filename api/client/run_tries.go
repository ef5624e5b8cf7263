package client

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/base/shortid"
	"gavel/raftfsm/build"
)

// A request may need several tries, for example because its pool stops the first. Each try is a build with an id of its own,
// and any of these ids stands for the whole request.

// LastTry returns the id of the newest try of the request to which a build belongs. That is the build's own id unless it
// was submitted again.
func (f *Farm) LastTry(ctx context.Context, id [32]byte) ([32]byte, error) {
	b, err := f.lastTry(ctx, id)
	if err != nil {
		return id, err
	}
	return [32]byte(b.Id), nil
}

func (f *Farm) lastTry(ctx context.Context, id [32]byte) (*gavelv1.Build, error) {
	for seen := map[build.ID]bool{}; !seen[id]; {
		seen[id] = true
		b, err := f.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
		switch {
		case err != nil:
			return nil, fmt.Errorf("asking for build %s: %w", shortid.Of(id), refusal.Plain(err))
		case !bytes.Equal(b.Id, id[:]):
			return nil, fmt.Errorf("asking for build %s: the farm has sent another build", shortid.Of(id))
		case len(b.ReplacedBy) != len(id):
			return b, nil
		}
		id = [32]byte(b.ReplacedBy)
	}
	return nil, fmt.Errorf("the farm says that build %s replaces itself", shortid.Of(id))
}

// earlierTries returns the reports of the tries before b, oldest first. It ends at a build that the farm no longer has,
// or that the farm does not count as a try of the same request.
func (f *Farm) earlierTries(ctx context.Context, b *gavelv1.Build) (reports []*Report, err error) {
	for seen := map[string]bool{}; len(b.Replaces) > 0 && !seen[string(b.Id)]; {
		seen[string(b.Id)] = true
		earlier, err := f.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: b.Replaces})
		if status.Code(err) == codes.NotFound {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("asking for the try before build %s: %w", shortBuild(b), refusal.Plain(err))
		}
		if !bytes.Equal(earlier.ReplacedBy, b.Id) {
			break
		}
		r := NewReport(earlier)
		r.Overview = f.overviewOf(ctx, earlier)
		r.Tell(earlier)
		r.SetOutcome(r.Judge())
		reports, b = append(reports, r), earlier
	}
	slices.Reverse(reports)
	return reports, nil
}

// withEarlierTries turns r, the report of the try b, into the report of the whole request.
func (f *Farm) withEarlierTries(ctx context.Context, r *Report, b *gavelv1.Build) (*Report, error) {
	earlier, err := f.earlierTries(ctx, b)
	if err != nil {
		return nil, err
	}
	r.addTries(earlier)
	return r, nil
}

// addTries makes r the report of a whole request. `earlier` are the reports of the request's other tries, each with its own cost.
func (r *Report) addTries(earlier []*Report) {
	r.Replaces = earlier
	for _, try := range earlier {
		if r.Overview.Cost == nil || try.Overview.Cost == nil {
			r.Overview.Cost = nil
			return
		}
		*r.Overview.Cost += *try.Overview.Cost
	}
}

// addPlacement notes in r how the farm took the request. Another request pays for a build that was reused or joined.
func (r *Report) addPlacement(placed *Placed) {
	r.Reused, r.Joined = placed.Reused, placed.Joined
	if !r.Reused && !r.Joined {
		return
	}
	r.Bill, r.Replaces = nil, nil
	if r.Lane != build.LaneHouse.String() {
		r.Overview.Cost = new(int64)
	}
}

// Cancellation is what Farm.Cancel has done.
type Cancellation struct {
	Build [32]byte // the request's newest try
	// Shared says that the build goes on, because another request waits for it. Each further call of Cancel withdraws
	// one more request, and the last one ends the build.
	Shared bool
}

// Cancel cancels the request to which a build belongs. It costs nothing before the first bid. Once the builder has
// finished, the farm refuses with an *api.RefusedError, and the build ends by itself.
func (f *Farm) Cancel(ctx context.Context, id [32]byte) (Cancellation, error) {
	for {
		receipt, err := f.Do(ctx, build.TypeCancel, &build.Cancel{Build: id})
		if err == nil {
			return Cancellation{Build: id, Shared: !bytes.Equal(receipt.Subject, id[:])}, nil
		}
		last, unknown := f.LastTry(ctx, id)
		if unknown != nil || last == id {
			return Cancellation{Build: id}, err
		}
		id = last
	}
}
