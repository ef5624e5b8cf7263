package lineageindex

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"gavel/cas"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// question holds the state of one call to the Lineage service, and caches facts about its caller. Only one goroutine
// uses it.
type question struct {
	*Server
	ctx    context.Context
	caller build.ID
	self   owner // the caller
	mate   raftfsm.Teammate
	// stranger is true if the farm is private and has not admitted the caller. The caller then sees only the facts in the
	// transparency log, even for its own steps.
	stranger bool
	// followLeader waits until this coordinator has applied all Raft entries that were committed before the call.
	followLeader func(context.Context) error

	rules  map[owner]string // caches the results of ruleOf
	owners map[owner]accessLevel
	steps  map[lineage.Step]accessLevel // the caller's rights to single steps, which may exceed its right to their owner's steps
	silent []string                     // the coordinators that did not answer
	listed map[build.ID]bool            // the withdrawn builds in the status list; nil until the list is read
	failed error                        // the first error from looking up a right or a withdrawal; the Lineage call then fails
	beside []lineage.Step               // the last steps of the proof that the caller is assembling (ProducersRequest.Beside)
	byPath bool                         // the caller asks for files at certain paths (ProducersRequest.Paths)
}

func (s *Server) ask(ctx context.Context, caller build.ID) *question {
	q := &question{Server: s, ctx: ctx, caller: caller, owners: map[owner]accessLevel{}, steps: map[lineage.Step]accessLevel{}, rules: map[owner]string{}}
	q.followLeader = s.Farm.CatchUp
	s.Farm.FSM.Read(func(st *raftfsm.State) {
		job, _ := st.Job(caller)
		q.self, q.mate = owner{Account: caller, Job: job.Run, Isolated: job.Isolated}, st.Teammate(caller, "")
		q.stranger = st.ShutsOut(caller)
	})
	return q
}

// accessLevel is the level of access that a caller has to a step.
type accessLevel uint8

const (
	// public lets the caller see only the facts in the transparency log.
	public accessLevel = iota
	// readable also lets the caller read the step's command and inputs.
	readable
	// own is the highest level of access. Like readable, it lets the caller read the step's command and inputs. It also
	// means that the step's result is available to the caller, so the caller's builds may have used that result as an
	// input.
	own
)

// rightToOwner returns the access right that the caller has to all steps of the owner o.
func (q *question) rightToOwner(o owner) accessLevel {
	r, known := q.owners[o]
	if !known {
		r = q.relation(o)
		q.owners[o] = r
	}
	return r
}

func (q *question) relation(o owner) accessLevel {
	if q.stranger {
		return public
	}
	if o.Account == q.caller {
		return own
	}
	// An isolated CI job may run a stranger's code, so it must not read other accounts' commands, which may hold secrets. A
	// caller without an account has no team and pays for no job, so it gets `public` without a call to the peers.
	if q.mate.Isolated || !q.Farm.Known(q.caller) {
		return public
	}
	rule, payer := q.jobOf(o)
	var author raftfsm.Teammate
	q.Farm.FSM.Read(func(st *raftfsm.State) { author = st.Teammate(o.Account, rule) })
	switch {
	case !q.mate.Reads(author) && payer != q.caller:
		return public
	case o.Isolated: // the caller may read an isolated job's steps, but its own builds cannot have used their results
		return readable
	}
	return own
}

// jobOf returns the CI rule and the payer of the CI job o. Before version 9 of the farm's rules, both are known only while
// the job's account exists.
func (q *question) jobOf(o owner) (rule string, payer build.ID) {
	run, err := q.Farm.Runs.Get(q.ctx, o.Job)
	if run != nil {
		return run.Rule, run.Payer
	}
	if !errors.Is(err, cas.ErrNotFound) {
		q.failed = cmp.Or(q.failed, err)
	}
	q.Farm.FSM.Read(func(st *raftfsm.State) {
		if j, ok := st.Job(o.Account); ok {
			payer = j.Payer
		}
	})
	return "", payer
}

// right returns the caller's access right to a run. Call q.loadRights on the run first.
func (q *question) right(r *run) accessLevel { return max(q.byOwner(r), q.steps[r.Step]) }

// byOwner returns the access that the caller has to a run because of who owns the run. A customer gets only public
// access to a step that another account ran in a private pool, even if that account has since become a customer too.
func (q *question) byOwner(r *run) accessLevel {
	private := false
	if q.mate.Customer && r.Account != q.caller {
		q.Farm.FSM.Read(func(st *raftfsm.State) {
			pool, known := st.Pool(r.Assurance.Pool)
			private = known && pool.Lane == build.LaneHouse
		})
	}
	if private {
		return public
	}
	return q.rightToOwner(r.owner)
}

// loadRights works out the caller's access to other accounts' runs, and stores it in q.steps. The level is `own` if the
// cache has given the caller the run's result. It is `readable` if the caller has itself uploaded the same action and
// inputs. That is the same condition under which the cache would share the result.
func (q *question) loadRights(runs []*run) error {
	var steps []lineage.Step
	var strange []*run
	for _, r := range runs {
		if _, seen := q.steps[r.Step]; !seen && q.byOwner(r) != own {
			q.steps[r.Step], steps, strange = public, append(steps, r.Step), append(strange, r)
		}
	}
	if len(steps) == 0 || q.stranger || !q.Farm.Known(q.caller) {
		return nil
	}
	given, err := q.filterGiven(q.caller, steps)
	for _, s := range given {
		q.steps[s] = own
	}
	strange = slices.DeleteFunc(strange, func(r *run) bool { return q.right(r) != public || r.Action.SizeBytes == 0 })
	if err != nil || len(strange) == 0 {
		return err
	}
	var actions []cas.Digest
	for _, r := range strange {
		actions = append(actions, r.action())
	}
	missing, err := q.Farm.Blobs.View(q.caller).Missing(q.ctx, actions)
	lacks := make(map[cas.Digest]bool, len(missing))
	for _, d := range missing {
		lacks[d] = true
	}
	for _, r := range strange {
		if err == nil && !lacks[r.action()] && q.Farm.Blobs.Holds(q.ctx, q.caller, r.action()) == nil {
			q.steps[r.Step] = readable
		}
	}
	return err
}
