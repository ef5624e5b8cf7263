package webui

import (
	"fmt"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/buildindex"
	"gavel/internal/display/words"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// nowPage is the data of the front page, which shows the farm's current state.
type nowPage struct {
	Info                          *gavelv1.InfoResponse
	Cluster                       *gavelv1.ClusterResponse
	Pools                         []shownAbility
	Runs                          []run // the latest of the reader's team, of Bazel and of gavel run
	Stages                        []stage
	Queue                         []shownBuild
	Workers                       []shownWorker
	UnderWay, Answering           int
	AllWorkers, Present, Unlisted int
	Builds                        []listedBuild // those that settled last
	Market                        bool
	Slots, Engaged                uint32
	Credits                       *ownCredits // nil without a login, and on a farm without prices
}

// ownCredits are the credits of the account that has logged in.
type ownCredits struct {
	Balance, Escrow escrow.Credits
	Seller          *buildindex.Worker // nil unless the account is a worker's
	Loan            escrow.Credits     // what a seller still owes for its stake
	Sponsor         string             // who lent it
	Current         bool               // Seller counts all settled builds
}

// stage is one column of the front page: a stage of a build's life, with the oldest builds in that stage.
type stage struct {
	Name   string
	Count  int
	Builds []shownBuild
}

// More counts the builds that are not shown.
func (s stage) More() int { return s.Count - len(s.Builds) }

// Age says how long ago a build was submitted.
func (p *nowPage) Age(b shownBuild) string {
	return fmt.Sprint(words.LastingMillis(max(1, (p.Info.FarmMillis-b.SubmittedMillis)/1000)*1000), " ago")
}

func (w *Window) now(v *visit) (_ *view, err error) {
	p := &nowPage{Market: w.hasPrices()}
	if p.Info, err = w.Farm.Info(v.Context(), &gavelv1.InfoRequest{}); err != nil {
		return nil, err
	}
	for _, fill := range []func(*visit, *nowPage) error{w.fillCredits, w.fillRuns, w.fillStages, w.fillRecent, w.fillMachines} {
		if err := fill(v, p); err != nil {
			return nil, err
		}
	}
	return &view{Template: "now", Title: "Now", Tab: "Now", Live: true, Data: p}, nil
}

func (w *Window) fillCredits(v *visit, p *nowPage) (err error) {
	if v.Reader.Name == "" || !p.Market {
		return nil
	}
	p.Credits = new(ownCredits)
	w.Farm.FSM.Read(func(st *raftfsm.State) {
		account, _ := st.Ledger().Account(v.Reader.Account)
		p.Credits.Balance = account.Available
		sponsor, loan := st.Loan(v.Reader.Account)
		p.Credits.Sponsor = st.Name(sponsor)
		p.Credits.Loan = loan
		for _, b := range st.Live() {
			if b.Requester == v.Reader.Account {
				held, _ := st.Ledger().Account(build.EscrowID(b.ID))
				p.Credits.Escrow += held.Available
			}
		}
	})
	if v.Reader.Role == escrow.Worker.String() {
		p.Credits.Current = w.Builds.Current(v.Context())
		p.Credits.Seller, err = w.Builds.Worker(v.Reader.Account)
	}
	return err
}

func (w *Window) fillRuns(v *visit, p *nowPage) error {
	if v.Reader.Name == "" {
		return nil
	}
	all, err := w.invocations(v, "")
	if err != nil {
		return err
	}
	for _, r := range all[:min(len(all), recentRuns)] {
		if err := w.Farm.Bazel.LoadProject(v.Context(), r); err != nil {
			return err
		}
		p.Runs = append(p.Runs, run{r})
	}
	return w.loadNotesOfTroubled(v, p.Runs)
}

func (w *Window) fillStages(v *visit, p *nowPage) error {
	builds, counts, err := w.Farm.UnderWay(v.Context(), buildsPerStage)
	if err != nil {
		return err
	}
	for _, name := range stageNames {
		p.Stages = append(p.Stages, stage{Name: name})
	}
	for state, n := range counts {
		p.Stages[stageOf(state)].Count += n
		p.UnderWay += n
	}
	var all []shownBuild
	for _, b := range builds {
		if s := &p.Stages[stageOf(b.State)]; len(s.Builds) < buildsPerStage {
			shown := w.showBuild(v, b)
			s.Builds, all = append(s.Builds, shown), append(all, shown)
		}
	}
	w.nameBuilds(v, all...)
	p.Queue = p.Stages[0].Builds
	for i := range p.Queue {
		if err := w.explainWaiting(v, &p.Queue[i]); err != nil {
			return err
		}
	}
	return nil
}

// explainWaiting sets b.Waiting to the reasons why a build is queued, in the same words as gavel status.
func (w *Window) explainWaiting(v *visit, b *shownBuild) error {
	if b.State != build.Queued.String() {
		return nil
	}
	now, err := w.Farm.GetBuild(v.Context(), &gavelv1.GetBuildRequest{Build: b.Id})
	b.Waiting = now.GetWaiting().GetReasons()
	return err
}

func (w *Window) fillRecent(v *visit, p *nowPage) error {
	settled, _, err := w.Farm.Settled(0, recentBuilds)
	if err != nil {
		return err
	}
	p.Builds, err = w.settledRows(v, settled)
	return err
}

func (w *Window) fillMachines(v *visit, p *nowPage) (err error) {
	if p.Cluster, err = w.Farm.Cluster(v.Context(), &gavelv1.ClusterRequest{Abilities: true}); err != nil {
		return err
	}
	p.Pools, _ = firstRows(showAbilities(p.Cluster.Abilities))
	for _, n := range p.Cluster.Nodes {
		if n.State != "unreachable" {
			p.Answering++
		}
	}
	all, err := w.registered(v)
	if err != nil {
		return err
	}
	p.countWorkers(all)
	return nil
}

// countWorkers fills in the page's list and counts of workers. It leaves out removed workers, as gavel worker list does.
func (p *nowPage) countWorkers(all []shownWorker) {
	all = slices.DeleteFunc(all, shownWorker.Removed)
	for _, m := range all {
		if m.Absent {
			continue
		}
		slots := m.Slots
		if m.Sick != "" { // it only ends what it has
			slots = min(m.Engaged, m.Slots)
		}
		p.Present, p.Slots, p.Engaged = p.Present+1, p.Slots+slots, p.Engaged+min(m.Engaged, m.Slots)
	}
	p.AllWorkers = len(all)
	p.Workers, p.Unlisted = firstRows(all)
}

// firstRows returns the first items of a list that fit into a table, and the number of the omitted items.
func firstRows[T any](all []T) (shown []T, unlisted int) {
	n := min(len(all), maxTableRows)
	return all[:n], len(all) - n
}
