package webui

import (
	"cmp"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/buildindex"
	"gavel/internal/display"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// workerBuilds is how many builds the page of a worker lists.
const workerBuilds = 15

// shownWorker combines a worker's current state with its history from the transparency log.
type shownWorker struct {
	*gavelv1.Worker
	Record *buildindex.Worker // nil in a list that does not show it
	Left   bool               // the farm state no longer has it
}

// Understaked reports whether the worker lacks the stake for a build with default terms.
func (m shownWorker) Understaked() bool { return m.StakeNeeded > 0 && m.Stake < m.StakeNeeded }

// Removed reports whether the worker's owner or the admin has taken it out of the farm.
func (m shownWorker) Removed() bool { return m.Draining && len(m.Platforms) == 0 && m.Sick == "" }

// Processors formats thousandths of a processor.
func (shownWorker) Processors(millis uint64) string {
	return strconv.FormatFloat(float64(millis)/1000, 'f', -1, 64)
}

// AllProcessors formats the processors that the worker has.
func (m shownWorker) AllProcessors() string { return m.Processors(uint64(m.CpuMillis)) }

// Memory formats a size of memory in the unit of the command line's messages.
func (shownWorker) Memory(bytes uint64) string { return strconv.FormatUint(bytes>>20, 10) + " MiB" }

// FailedPart returns the part that has failed on a sick worker, such as "disk", or "" if the worker has not reported
// which.
func (m shownWorker) FailedPart() string {
	if m.Sick == display.UnknownSickPart {
		return ""
	}
	return m.Sick
}

// Sickness returns a phrase that explains why a worker with a failed part takes no work.
func (m shownWorker) Sickness() string { return display.Sickness(m.Sick) }

// registered returns the workers that are currently registered with the farm, sorted by name.
func (w *Window) registered(v *visit) (all []shownWorker, _ error) {
	answer, err := w.Farm.Workers(v.Context(), &gavelv1.WorkersRequest{})
	for _, m := range answer.GetWorkers() {
		m.Slots = max(1, m.Slots)
		all = append(all, shownWorker{Worker: m})
	}
	slices.SortFunc(all, func(a, b shownWorker) int {
		return cmp.Or(len(a.Name)-len(b.Name), cmp.Compare(a.Name, b.Name)) // worker-2 before worker-10
	})
	return all, err
}

// allWorkers returns the registered workers, followed by the workers that have left, most recent first.
func (w *Window) allWorkers(v *visit) ([]shownWorker, error) {
	all, err := w.registered(v)
	if err != nil {
		return nil, err
	}
	at := map[build.ID]int{}
	for i := range all {
		id := build.ID(all[i].Id)
		at[id], all[i].Record = i, &buildindex.Worker{ID: id}
	}
	records, err := w.Builds.Workers(v.Context())
	for _, r := range records {
		if i, known := at[r.ID]; known {
			all[i].Record = r
		} else {
			all = append(all, shownWorker{&gavelv1.Worker{Id: r.ID[:], Name: r.Name, Operator: r.Operator, Pool: r.Pool}, r, true})
		}
	}
	return all, err
}

// findWorker returns the first worker whose id begins with text, or else the first whose name is text. A prefix of an
// id needs at least uniqueDigits digits. Workers that have left are included.
func (w *Window) findWorker(v *visit, text string) (shownWorker, error) {
	all, err := w.allWorkers(v)
	if err != nil {
		return shownWorker{}, err
	}
	byID := func(m shownWorker) bool {
		return len(text) >= uniqueDigits && strings.HasPrefix(hex.EncodeToString(m.Id), strings.ToLower(text))
	}
	at := slices.IndexFunc(all, byID) // first, so that no worker can take another's page by its name
	if at < 0 {
		at = slices.IndexFunc(all, func(m shownWorker) bool { return m.Name == text })
	}
	if at < 0 {
		return shownWorker{}, status.Errorf(codes.NotFound, "this farm has no worker %.80q", text)
	}
	return all[at], nil
}

// workersPage lists all workers. Those with rejected results come first.
func (w *Window) workersPage(v *visit) (*view, error) {
	current := w.Builds.Current(v.Context())
	all, err := w.allWorkers(v)
	slices.SortStableFunc(all, func(a, b shownWorker) int {
		return cmp.Or(cmp.Compare(b.Record.Convicted, a.Record.Convicted), cmp.Compare(b.Record.Refuted, a.Record.Refuted),
			cmp.Compare(b.Record.Outvoted, a.Record.Outvoted), cmp.Compare(b.OutvotedShifts, a.OutvotedShifts))
	})
	data := map[string]any{"Listed": partOf(v, all, listRows), "Current": current}
	return &view{Template: "workers", Title: "Workers", Tab: "Workers", Data: data}, err
}

// workerPage is the data of one worker's page.
type workerPage struct {
	shownWorker
	Rejections      []rejection
	Losses          []loss // newest first
	Builds          []listedBuild
	More            bool // it may have older builds
	Market, Current bool
	Rates           map[string]escrow.Credits // its standing asks, by rate pool
}

// rejection is a build in which the worker's result was rejected.
type rejection struct {
	buildindex.Rejection
	Title, Origin string
}

// loss is a fine, forfeit or slash of the worker.
type loss struct{ *gavelv1.Loss }

// Date returns when the worker lost the stake.
func (l loss) Date() time.Time { return time.UnixMilli(l.WallMillis) }

// lossesOf returns the worker's losses that this coordinator remembers, newest first. It leaves out builds without a
// verdict, because a fine would show who validates them.
func (w *Window) lossesOf(st *raftfsm.State, worker build.ID) (out []loss) {
	for _, l := range slices.Backward(w.Farm.Standings.Of(st, worker, 0).GetLosses()) {
		var id build.ID
		copy(id[:], l.Build)
		if b, ok := st.Build(id); !ok || b.Verdict != 0 {
			out = append(out, loss{l})
		}
	}
	return out
}

// RestEnds returns when the worker's rest ends.
func (m shownWorker) RestEnds() time.Time { return time.UnixMilli(m.Rest.GetUntilWallMillis()) }

// Unlisted returns the number of the worker's rejected results that are too old for the index to list.
func (p *workerPage) Unlisted() uint64 {
	return p.Record.Convicted + p.Record.Outvoted + p.Record.Refuted - uint64(len(p.Rejections))
}

func (w *Window) oneWorker(v *visit) (_ *view, err error) {
	p := &workerPage{Market: w.hasPrices(), Current: w.Builds.Current(v.Context())}
	if p.shownWorker, err = w.findWorker(v, v.PathValue("worker")); err != nil {
		return nil, err
	}
	p.Rates = map[string]escrow.Credits{}
	w.Farm.FSM.Read(func(st *raftfsm.State) {
		p.Losses = w.lossesOf(st, build.ID(p.Id))
		for _, pool := range st.Pools() {
			if m, ok := st.Market(pool.Name); ok && pool.Lane == build.LaneRate {
				if rate, stands := m.Rate(build.ID(p.Id)); stands {
					p.Rates[pool.Name] = rate
				}
			}
		}
	})
	for _, fill := range []func(*visit, *workerPage) error{w.fillRejections, w.fillWorkerBuilds} {
		if err := fill(v, p); err != nil {
			return nil, err
		}
	}
	return &view{Template: "worker", Title: p.Name, Tab: "Workers", Data: p}, nil
}

func (w *Window) fillRejections(v *visit, p *workerPage) error {
	var builds []shownBuild
	for _, r := range p.Record.Rejections {
		b, err := w.Farm.GetBuild(v.Context(), &gavelv1.GetBuildRequest{Build: r.Build[:]})
		if err != nil {
			return err
		}
		builds = append(builds, w.showBuild(v, b))
	}
	w.nameBuilds(v, builds...)
	for i, r := range p.Record.Rejections {
		p.Rejections = append(p.Rejections, rejection{r, builds[i].Title(), builds[i].Origin()})
	}
	return nil
}

func (w *Window) fillWorkerBuilds(v *visit, p *workerPage) error {
	if p.Current && p.Record.Builds == 0 {
		return nil
	}
	q := w.queryOf(v)
	q.Worker = p.Record.ID
	found, err := w.Builds.Find(v.Context(), q, 0, workerBuilds)
	if err != nil {
		return err
	}
	p.More = found.Older != 0
	for _, h := range found.Hits {
		row := listedHit(h)
		for _, a := range slices.Backward(h.Build.Attempts) { // its first attempt counts
			if build.ID(a.WorkerId) == q.Worker {
				row.Note = "as " + new(buildPage).Part(a)
			}
		}
		if paid := paidTo(h.Build, p.Name); paid > 0 {
			row.Note += ", paid " + paid.String()
		}
		if slices.ContainsFunc(p.Rejections, func(r rejection) bool { return r.Build == build.ID(h.Build.Id) }) {
			row.Note += "; its result was rejected"
		}
		for _, f := range display.Fines(h.Build) {
			if f.Worker == p.Name {
				row.Note += "; fined " + f.Amount.String() + " credits for " + f.Cause
			}
		}
		p.Builds = append(p.Builds, row)
	}
	w.nameRows(v, p.Builds)
	return nil
}

// paidTo returns the sum that a build has paid to the account of that name.
func paidTo(b *gavelv1.Build, name string) (paid escrow.Credits) {
	for _, t := range b.Transfers {
		if t.To == name {
			paid += escrow.Credits(t.Amount)
		}
	}
	return paid
}
