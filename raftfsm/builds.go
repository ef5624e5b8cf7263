package raftfsm

import (
	"cmp"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Bounds of builds.
const (
	// MaxSettled is how many settled builds stay: long enough for every node to
	// archive them, for a late client to read its result, and for evidence.
	MaxSettled = 4096
	// MaxUnderWay bounds builds that have not settled, or are not certified; beyond it
	// Submit answers CodeBusy. It is enough for 2,000 a second that take 12 s each, beside a full backlog.
	MaxUnderWay = 32768
	// MaxLive takes its place under rules 1 to 8.
	MaxLive = 16384
)

// builds holds the live builds and the newest settled ones, with indexes for every
// order in which they are needed. The rules of a build's life are in build.Build.
type builds struct {
	*basis
	withdrawals *withdrawals

	byID        map[ID]*build.Build // live and retained
	sequence    uint64              // builds submitted so far
	settlements uint64              // builds settled so far

	// Derived from the above; rebuilt at restore.
	live      map[ID]*build.Build
	moving    []*build.Build // live builds that do more than wait, oldest first
	agenda    agenda         // who is asked something for which of them
	backlog   backlog
	settled   []ID              // retained settled builds, oldest first
	differing []*build.Build    // the newest evidenceBuilds of them whose results differ
	verified  map[ID]ID         // newest retained build with a verified result, by cache key
	queues    map[string]*queue // by pool
	deadlines deadlineQueue
	listed    map[ID]lists // of builds in parts, as they were last hashed
}

// lists are the places of a build's two lists of workers. Lists are replaced and never
// changed, so another place means another list.
type lists struct{ eligible, names *build.Candidate }

func firstOf(list []build.Candidate) *build.Candidate {
	if len(list) == 0 {
		return nil
	}
	return &list[0]
}

// touchLists marks what has changed of a build's lists.
func (bs *builds) touchLists(b *build.Build) {
	if !b.InParts() {
		return
	}
	was, now := bs.listed[b.ID], lists{firstOf(b.Eligible), firstOf(b.Names)}
	if was.eligible != now.eligible {
		bs.touchList(b.ID, build.PartEligible)
	}
	if was.names != now.names {
		bs.touchList(b.ID, build.PartNames)
	}
	bs.listed[b.ID] = now
}

// dropLists shortens the lists of a build whose transcript is made. They grow with the pool: with 500 workers
// they would be nine tenths of the farm state.
func (bs *builds) dropLists(b *build.Build) {
	if !b.Rules.Has(build.RuleSettledListsGo) {
		return
	}
	var eligible []build.Candidate // lists are replaced and never changed
	var kinds []string
	for i, c := range b.Eligible {
		if slices.ContainsFunc(b.Attempts, func(a build.Attempt) bool { return a.Worker == c.Worker }) {
			if eligible = append(eligible, c); i < len(b.Kinds.Of) {
				kinds = append(kinds, b.Kinds.Of[i])
			}
		}
	}
	b.Eligible, b.Kinds.Of, b.Names = eligible, kinds, nil
	bs.touchLists(b)
}

// build returns a live or retained build.
func (bs *builds) build(id ID) (*build.Build, bool) {
	b, ok := bs.byID[id]
	return b, ok
}

// liveBuild returns a build that has not settled, nil if there is none.
func (bs *builds) liveBuild(id ID) *build.Build { return bs.live[id] }

// liveCount is how many builds have not settled.
func (bs *builds) liveCount() int { return len(bs.live) }

// newestFirst returns all live and retained builds.
func (bs *builds) newestFirst() []*build.Build {
	return bySequence(bs.byID, func(a, b *build.Build) int { return cmp.Compare(b.Sequence, a.Sequence) })
}

// liveInOrder returns the builds that have not settled, oldest first.
func (bs *builds) liveInOrder() []*build.Build {
	return bySequence(bs.live, func(a, b *build.Build) int { return cmp.Compare(a.Sequence, b.Sequence) })
}

func bySequence(m map[ID]*build.Build, compare func(a, b *build.Build) int) []*build.Build {
	out := make([]*build.Build, 0, len(m))
	for _, b := range m {
		out = append(out, b)
	}
	slices.SortFunc(out, compare)
	return out
}

// moves says that something may be asked of somebody for a build. Nothing is for one that only
// waits in a queue.
func moves(b *build.Build) bool {
	return b.State != build.Settled && (b.State != build.Queued || b.Dispatched || len(b.Attempts) > 0)
}

// liveByID returns the builds that have not settled, sorted by id.
func (bs *builds) liveByID() []*build.Build { return sortedValues(bs.live) }

// underWay returns the live builds that do more than wait in a queue, oldest first. The next change of a build
// changes the list.
func (bs *builds) underWay() []*build.Build { return bs.moving }

// takesPart says that an attempt's worker still has a part in the build.
func takesPart(a *build.Attempt) bool {
	return a.State != build.AttemptSilent && a.State != build.AttemptReleased && a.State != build.AttemptLimited
}

// engaging counts the live builds in which a worker has a part.
func (bs *builds) engaging(worker ID) (n int) {
	for _, b := range bs.moving {
		if hasPart(b, worker) {
			n++
		}
	}
	return n
}

// begun says that some live build has started: a normal build has left the queue, or a
// challenge has its panel.
func (bs *builds) begun() bool {
	for _, b := range bs.moving {
		if b.State != build.Challenged && (b.State != build.Queued || b.Dispatched) {
			return true
		}
	}
	return false
}

// contested says that a challenge of a build's result is under way.
func (bs *builds) contested(id ID) bool {
	for _, b := range bs.live { // any match will do: the order does not matter
		if b.Contest != nil && b.Contest.Build == id {
			return true
		}
	}
	return false
}

// submitted is how many builds were ever submitted: the number of the next one.
func (bs *builds) submitted() uint64 { return bs.sequence }

// add takes a new build. The caller reports it as changed.
func (bs *builds) add(b *build.Build) {
	bs.sequence++
	bs.byID[b.ID], bs.live[b.ID] = b, b
}

// changed updates the indexes after a transition of b. It returns true if b has just
// settled.
func (bs *builds) changed(b *build.Build) (settled bool) {
	b.Version++
	bs.touch(kindBuild, b.ID)
	bs.touchLists(b)
	bs.indexBuild(b)
	if _, live := bs.live[b.ID]; !live || b.State != build.Settled {
		return false
	}
	delete(bs.live, b.ID)
	bs.settlements++
	b.SettledOrder = bs.settlements
	bs.retain(b)
	return true
}

// retain adds the newest settled build to the indexes.
func (bs *builds) retain(b *build.Build) {
	bs.settled = append(bs.settled, b.ID)
	bs.remember(b)
	if differs(b) {
		if bs.differing = append(bs.differing, b); len(bs.differing) > evidenceBuilds {
			bs.stopAsking()
		}
	}
}

// stopAsking tells the workers of the oldest differing build that their outputs are not wanted any more.
func (bs *builds) stopAsking() {
	bs.concerned.add(partiesOf(bs.differing[0])...)
	bs.differing = slices.Delete(bs.differing, 0, 1)
}

// unexplained returns the settled builds whose workers are asked for the outputs that explain a difference.
func (bs *builds) unexplained() []*build.Build { return bs.differing }

// indexBuild puts b where its state and its deadline now belong.
func (bs *builds) indexBuild(b *build.Build) {
	bs.deadlines.set(b)
	rests := bs.backlog.set(b)
	bs.moving = listed(bs.moving, b, moves(b))
	bs.agenda.set(b, moves(b) && !rests)
	q := bs.queues[b.Terms.Pool]
	if q == nil {
		q = newQueue()
		bs.queues[b.Terms.Pool] = q
	}
	q.set(b)
}

// listed returns a list in the order of submission, with b or without it.
func listed(list []*build.Build, b *build.Build, with bool) []*build.Build {
	switch at, in := slices.BinarySearchFunc(list, b, bySubmission); {
	case in && !with:
		return slices.Delete(list, at, at+1)
	case !in && with:
		return slices.Insert(list, at, b)
	}
	return list
}

// due is the live build with the earliest deadline, if its time has come.
func (bs *builds) due() (*build.Build, bool) {
	id, ok := bs.deadlines.due(bs.now)
	return bs.byID[id], ok
}

// nextDeadline is the farm time at which a build has something due.
func (bs *builds) nextDeadline() (at int64, ok bool) { return bs.deadlines.next() }

// forgetSettled drops the oldest settled builds beyond what is retained; by then every
// node has archived them.
func (bs *builds) forgetSettled() {
	for len(bs.settled) > bs.retained {
		old := bs.byID[bs.settled[0]]
		if key := build.CacheKey(old.Requester, &old.Terms); bs.verified[key] == old.ID {
			delete(bs.verified, key)
		}
		if len(bs.differing) > 0 && bs.differing[0] == old {
			bs.stopAsking()
		}
		delete(bs.byID, old.ID)
		delete(bs.listed, old.ID)
		bs.touch(kindBuild, old.ID)
		if old.InParts() {
			bs.touchList(old.ID, build.PartEligible)
			bs.touchList(old.ID, build.PartNames)
		}
		bs.settled = bs.settled[1:]
	}
}

func (bs *builds) record(k recordKey) wire.Record {
	if b := bs.byID[k.id]; b != nil {
		return b.Part(k.part)
	}
	return nil
}

func (bs *builds) codeBuilds(c *wire.Coder) {
	codeByID(c, &bs.byID, MaxUnderWay+MaxSettled, func(b *build.Build) ID { return b.ID })
}

func (bs *builds) codeCounts(c *wire.Coder) {
	c.U64(&bs.sequence)
	c.U64(&bs.settlements)
}

func (bs *builds) rebuild() {
	bs.live, bs.moving, bs.queues, bs.deadlines = map[ID]*build.Build{}, nil, map[string]*queue{}, deadlineQueue{}
	bs.settled, bs.verified, bs.listed = nil, map[ID]ID{}, map[ID]lists{}
	bs.agenda, bs.differing, bs.backlog = newAgenda(), nil, backlog{workers: map[ID]*workerBacklog{}, noted: map[ID]backlogNote{}}
	for id, b := range bs.byID { // order does not matter: the targets are sets, or keep their own order
		bs.touch(kindBuild, id)
		bs.touchLists(b)
		if b.State != build.Settled {
			bs.live[id] = b
			bs.indexBuild(b)
		}
	}
	for _, b := range bySequence(bs.byID, func(a, b *build.Build) int { return cmp.Compare(a.SettledOrder, b.SettledOrder) }) {
		if b.State == build.Settled {
			bs.retain(b)
		}
	}
}
