package client

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/display"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Worker is one entry in the list that Farm.Workers returns.
type Worker struct {
	ID       string `json:"id"` // the id of the worker's account
	Name     string `json:"name"`
	Operator string `json:"operator"`
	Machine  string `json:"machine"`
	Pool     string `json:"pool"`
	Class    string `json:"class"`
	// State is idle, busy, draining (it takes no new work), absent (it does not answer),
	// sick, suspended, resting, or removed.
	State string `json:"state"`
	// Sick names the part of the worker that has failed: disk, engine or sandbox. It is "unknown" if the only sign of a
	// failure is that the worker offers no platform.
	Sick      string   `json:"sick,omitempty"`
	Busy      uint32   `json:"busy"` // the number of assignments for which the worker has not sent a result yet
	Slots     uint32   `json:"slots"`
	Platforms []string `json:"platforms"`
	// CPUMillis and MemoryBytes are the machine's size, as its worker states it. They are 0 if it has not. UsedCPUMillis and
	// UsedMemoryBytes are the sums that its running builds have declared. Processors are counted in thousandths.
	CPUMillis       uint32 `json:"cpu_millis,omitempty"`
	MemoryBytes     uint64 `json:"memory_bytes,omitempty"`
	UsedCPUMillis   uint64 `json:"used_cpu_millis,omitempty"`
	UsedMemoryBytes uint64 `json:"used_memory_bytes,omitempty"`
	// SeatsHidden says that the fields State, Busy, UsedCPUMillis and UsedMemoryBytes are incomplete. They then omit the runs in which the worker validates
	// other accounts' builds.
	SeatsHidden bool `json:"seats_hidden,omitempty"`
	// Kind is the worker's machine kind, a label that the admin gives to similar machines. KindTooSmall lists the pools in
	// which too few independent parties have machines of that kind. In those pools the worker gets no work that needs a
	// stake.
	Kind         string      `json:"kind,omitempty"`
	KindTooSmall []SmallKind `json:"kind_too_small,omitempty"`
	// Suspended says that the worker sent wrong results. Private pools then use the worker only if no verdict is
	// possible without that worker. Reinstate holds the gavel command line that ends the suspension. PenaltyBuild
	// is the last build that increased PenaltyPoints.
	Suspended     bool   `json:"suspended,omitempty"`
	Reinstate     string `json:"reinstate,omitempty"`
	PenaltyPoints uint32 `json:"penalty_points,omitempty"`
	PenaltyBuild  string `json:"penalty_build,omitempty"`
	// OutvotedShifts counts the builds in which this worker gave a client a direct (provisional) answer, and other
	// workers then outvoted that answer. LastOutvotedShift is the id of the last such build.
	OutvotedShifts    uint32 `json:"outvoted_shifts,omitempty"`
	LastOutvotedShift string `json:"last_outvoted_shift,omitempty"`
	// RestReason says why the worker takes no new builds in pools with prices until RestEndsWallMillis, in Unix
	// milliseconds. RestBuild is the build that caused the rest. All are left out unless the worker rests. The end is
	// also left out after a rest, while the worker takes one build at a time and waits for that build to settle.
	RestReason         string `json:"rest_reason,omitempty"`
	RestBuild          string `json:"rest_build,omitempty"`
	RestEndsWallMillis int64  `json:"rest_ends_wall_millis,omitempty"`
	// DrainedByAdmin says that the worker takes no work until the admin resumes it.
	DrainedByAdmin bool `json:"drained_by_admin,omitempty"`
	// TwinWallMillis is the last time, in Unix milliseconds, at which two processes used the worker's key at once; 0 means never.
	TwinWallMillis int64 `json:"twin_wall_millis,omitempty"`
	// Stake and StakeNeeded are in micro-credits. StakeNeeded is the stake that an ordinary build of a minute needs in the
	// worker's pool. Understaked says that Stake is less than StakeNeeded; State does not reflect that.
	Stake       int64 `json:"stake,omitempty"`
	StakeNeeded int64 `json:"stake_needed,omitempty"`
	Understaked bool  `json:"understaked,omitempty"`
	// Slashes lists the worker's slashes, oldest first. The coordinator remembers only the last 128 losses.
	Slashes []Slash `json:"slashes,omitempty"`
	// Release and Profiles are the worker's gavel release and sandbox profiles. Workers report them since rules version 11.
	// LeftOut explains which builds the worker cannot get because it lacks a profile, and how to fix that.
	Release  string   `json:"release,omitempty"`
	Profiles []string `json:"sandbox_profiles,omitempty"`
	LeftOut  []string `json:"left_out,omitempty"`

	minFee  int64
	needing int
}

// Slash records the stake that a worker has lost for a wrong result.
type Slash struct {
	Build      string `json:"build"`
	Requester  string `json:"requester"` // the name of the account that has paid for the build; empty if it is not known
	Amount     int64  `json:"amount"`    // in micro-credits
	WallMillis int64  `json:"wall_millis"`
}

// These are the values of Worker.State.
const (
	WorkerIdle      = "idle"
	WorkerBusy      = "busy"
	WorkerDraining  = "draining"
	WorkerAbsent    = "absent"
	WorkerSick      = "sick"
	WorkerSuspended = "suspended"
	WorkerResting   = "resting"
	WorkerRemoved   = "removed"
)

// failedPart returns the value for Worker.Sick: the part of the worker that has failed, or "". Coordinators of earlier
// releases do not report failures, so a worker that offers no platform and is not draining counts as display.Unknown.
func failedPart(w *gavelv1.Worker) string {
	switch {
	case w.Absent:
		return ""
	case w.Sick == "" && !w.Draining && len(w.Platforms) == 0:
		return display.UnknownSickPart
	}
	return w.Sick
}

func workerState(w *gavelv1.Worker) string {
	switch {
	case w.Draining && len(w.Platforms) == 0 && w.Sick == "":
		return WorkerRemoved
	case w.Absent:
		return WorkerAbsent
	case failedPart(w) != "":
		return WorkerSick
	case w.Draining:
		return WorkerDraining
	case w.Suspended:
		return WorkerSuspended
	case w.Rest != nil:
		return WorkerResting
	case w.Engaged >= max(1, w.Slots): // an older coordinator does not report slots
		return WorkerBusy
	}
	return WorkerIdle
}

// byNumber compares names so that worker-2 sorts before worker-10.
func byNumber(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }

// Workers lists all registered workers, sorted by name.
func (f *Farm) Workers(ctx context.Context) ([]*Worker, error) {
	answer, err := f.Farm().Workers(ctx, &gavelv1.WorkersRequest{})
	if err != nil {
		return nil, fmt.Errorf("asking for the farm's workers: %w", refusal.Plain(err))
	}
	out := []*Worker{}
	for _, w := range answer.Workers {
		out = append(out, workerOf(w))
	}
	slices.SortFunc(out, func(a, b *Worker) int { return byNumber(a.Name, b.Name) })
	return out, nil
}

func workerOf(w *gavelv1.Worker) *Worker {
	var small []SmallKind
	for _, s := range w.KindTooSmall {
		small = append(small, SmallKind{Pool: s.Pool, Domain: s.Domain, Domains: s.Domains, Needed: s.Needed})
	}
	shown := &Worker{
		ID: hex.EncodeToString(w.Id), Name: w.Name, Operator: w.Operator, Machine: w.Machine, Pool: w.Pool, Class: w.Class,
		State: workerState(w), Sick: failedPart(w), Busy: w.Engaged, SeatsHidden: w.SeatsHidden, Slots: w.Slots, Platforms: w.Platforms, minFee: w.MinFee,
		Kind: w.Kind, KindTooSmall: small, Suspended: w.Suspended, PenaltyPoints: w.PenaltyPoints, PenaltyBuild: hex.EncodeToString(w.PenaltyBuild),
		OutvotedShifts: w.OutvotedShifts, LastOutvotedShift: hex.EncodeToString(w.LastOutvotedShift),
		RestReason: w.Rest.GetReason(), RestBuild: hex.EncodeToString(w.Rest.GetBuild()), RestEndsWallMillis: w.Rest.GetUntilWallMillis(),
		DrainedByAdmin: w.Held, TwinWallMillis: w.TwinWallMillis, needing: int(w.Needing),
		Release: w.Sandbox.GetRelease(), Profiles: w.Sandbox.GetProfiles(), LeftOut: w.LeftOut,
		CPUMillis: w.CpuMillis, MemoryBytes: w.MemoryBytes, UsedCPUMillis: w.UsedCpuMillis, UsedMemoryBytes: w.UsedMemoryBytes,
		Stake: w.Stake, StakeNeeded: w.StakeNeeded, Understaked: w.StakeNeeded > 0 && w.Stake < w.StakeNeeded,
	}
	for _, l := range w.Slashes {
		shown.Slashes = append(shown.Slashes, Slash{Build: hex.EncodeToString(l.Build), Requester: l.Requester, Amount: l.Amount, WallMillis: l.WallMillis})
	}
	if w.Suspended {
		shown.Reinstate = "gavel worker reinstate " + w.Name
	}
	return shown
}

// withoutWorkers replaces the refusal "no worker offers the platform" with a clearer one if the farm has no workers at
// all, as is usual for a new farm. The original message would mislead, because it suggests choosing another platform.
func (f *Farm) withoutWorkers(ctx context.Context, err error) error {
	if refused, ok := errors.AsType[*api.RefusedError](err); !ok || refused.Code != build.CodePlatform {
		return err
	}
	all, unknown := f.Workers(ctx)
	if unknown != nil || slices.ContainsFunc(all, func(w *Worker) bool { return w.State != WorkerRemoved }) {
		return err
	}
	return &api.RefusedError{Code: build.CodePlatform, Detail: "the farm has no workers. Its admin invites one with `gavel cluster invite --worker --operator NAME`"}
}

// Itself returns the worker to which this connection's key belongs. It fails if there is no such worker, or if that
// worker is not called `name`.
func (f *Farm) Itself(ctx context.Context, name string) (*Worker, error) {
	all, err := f.Workers(ctx)
	if err != nil {
		return nil, err
	}
	me, err := f.self.account(ctx)
	if err != nil {
		return nil, err
	}
	for _, w := range all {
		if w.ID == hex.EncodeToString(me[:]) {
			if w.Name != name {
				return nil, refusal.Because(fmt.Errorf("the given key belongs to %s, not to %s: nothing was done", w.Name, name))
			}
			return w, nil
		}
	}
	return nil, refusal.Because(fmt.Errorf("the farm has no worker with this key: nothing was done. Run the command on the machine of %s, with --farm set to the worker's directory. If that machine is lost, the admin runs `gavel worker remove %[1]s` (needs version 9 of the farm's rules) or `gavel keys revoke %[1]s`", name))
}

// Drain stops w from taking new work, or lets w take work again if drain is false. f must sign with w's key; see Itself.
func (f *Farm) Drain(ctx context.Context, w *Worker, drain bool) error {
	platforms := w.Platforms
	if !drain && len(platforms) == 0 && w.State != WorkerSick {
		return refusal.Because(fmt.Errorf("%s offers no platform, because it was removed or is sick: repair and restart the worker's process before you resume it", w.Name))
	}
	if !drain && w.DrainedByAdmin {
		return refusal.Because(fmt.Errorf("the admin has drained %s, so only the admin's key can resume the worker", w.Name))
	}
	if !drain && len(platforms) == 0 {
		return nil // its owner has not drained it, and an empty offer could replace the one with which it comes back
	}
	_, err := f.Do(ctx, build.TypeUpdate, &build.Update{Platforms: platforms, MinFee: escrow.Credits(w.minFee), Draining: drain})
	return err
}

// AwaitIdle waits until no build needs w, so that w's process can end safely. f must sign with w's key, and w must
// already be draining. Builds that began before the drain may still draw w, so AwaitIdle waits for those too. It reports
// progress to `seen`: `part` counts the builds that w takes part in, and `may` counts the builds that may still draw w.
func (f *Farm) AwaitIdle(ctx context.Context, w *Worker, seen func(part, may int)) error {
	begun, err := f.buildsThatMayDraw(ctx, w)
	if err != nil {
		return err
	}
	for {
		if err := f.awaitNoAssignments(ctx, func(part int) { seen(part, 0) }); err != nil || len(begun) == 0 {
			return err
		}
		seen(0, len(begun))
		if err := f.awaitSettledOrRequeued(ctx, begun[0]); err != nil {
			return err
		}
		begun = begun[1:]
	}
}

// buildsThatMayDraw lists the builds that have already begun, and so may still choose the draining worker w in a
// random draw.
func (f *Farm) buildsThatMayDraw(ctx context.Context, w *Worker) ([][32]byte, error) {
	info, err := f.Info(ctx)
	if err != nil {
		return nil, fmt.Errorf("asking for the farm's pools: %w", refusal.Plain(err))
	}
	running, err := f.List(ctx, 0, true)
	if err != nil {
		return nil, err
	}
	return mayDraw(w, info.Pools, running), nil
}

// mayDraw returns the ids of the builds that may still draw the worker w at random, for example as a validator. These
// are the builds in w's pools that have left the queue. Draining w does not exclude it from them, because a build's
// eligible workers are fixed when its auction opens.
func mayDraw(w *Worker, pools []*gavelv1.Pool, running []*Listed) (ids [][32]byte) {
	for _, b := range running {
		serves := slices.ContainsFunc(pools, func(p *gavelv1.Pool) bool { return p.Name == b.Pool && (p.Name == w.Pool || p.Shares == w.Pool) })
		if raw, err := hex.DecodeString(b.Build); err == nil && len(raw) == 32 && serves && b.State != build.Queued.String() {
			ids = append(ids, [32]byte(raw))
		}
	}
	return ids
}

// awaitSettledOrRequeued waits until a build has settled or is queued for another auction.
func (f *Farm) awaitSettledOrRequeued(ctx context.Context, id [32]byte) error {
	for b, err := range f.WatchBuild(ctx, id) {
		if status.Code(err) == codes.NotFound { // the build ended long ago
			return nil
		}
		if err != nil {
			return refusal.Plain(err)
		}
		if b.State == build.Queued.String() {
			return nil
		}
	}
	return ctx.Err()
}

// awaitNoAssignments waits until no build needs the worker to which this connection's key belongs. It calls `seen` when the
// number of such builds changes.
func (f *Farm) awaitNoAssignments(ctx context.Context, seen func(builds int)) error {
	last := 0
	for ctx.Err() == nil {
		for a, err := range f.Work(ctx) {
			if err != nil {
				return fmt.Errorf("asking for the worker's open assignments: %w", refusal.Plain(err))
			}
			n := countBuildsNeeding(a)
			if n == 0 {
				return nil
			}
			if n != last {
				seen(n)
			}
			last = n
		}
	}
	return ctx.Err()
}

// countBuildsNeeding counts the builds that still need a worker. Each bid or price offer that the worker has sealed but
// not yet revealed counts as a build too, because the worker is fined if it leaves before revealing it.
func countBuildsNeeding(a *gavelv1.Assignments) int {
	builds := make(map[string]bool)
	for _, l := range a.Leases {
		builds[string(l.Build)] = true
	}
	for _, u := range a.Uploads {
		if !u.Evidence { // evidence uploads only show why results differ, so they do not count
			builds[string(u.Build)] = true
		}
	}
	for _, id := range a.Awarded {
		builds[string(id)] = true
	}
	for _, c := range a.Auctions {
		if c.Committed {
			builds[string(c.Build)] = true
		}
	}
	for _, q := range a.Asks {
		if q.Opens > 0 {
			builds["that the ask in "+q.Pool+" wins"] = true
		}
	}
	return max(len(builds), len(a.Reveals))
}

// Remove takes the idle worker w out of the farm; f must sign with w's key. The worker then offers no platforms, and
// its free stake goes back to its account. Remove returns the amount of that stake.
func (f *Farm) Remove(ctx context.Context, w *Worker) (escrow.Credits, error) {
	if _, err := f.Do(ctx, build.TypeUpdate, &build.Update{MinFee: escrow.Credits(w.minFee), Draining: true}); err != nil {
		return 0, err
	}
	answer, err := f.Farm().Accounts(ctx, &gavelv1.AccountsRequest{})
	if err != nil {
		return 0, fmt.Errorf("asking for the worker's stake: %w", refusal.Plain(err))
	}
	for _, a := range answer.Accounts {
		if hex.EncodeToString(a.Id) == w.ID && a.Stake > 0 {
			_, err := f.Do(ctx, build.TypeStake, &build.Stake{Amount: -escrow.Credits(a.Stake)})
			return escrow.Credits(a.Stake), err
		}
	}
	return 0, nil
}
