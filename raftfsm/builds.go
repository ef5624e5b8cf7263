package raftfsm

import (
	"cmp"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// These constants limit the number of builds in the state.
const (
	// MaxSettled is how many settled builds stay in the state. A build must stay
	// until every node has archived it, a late client has read its result, and
	// its evidence is collected.
	MaxSettled = 4096
	// MaxUnderWay limits the number of builds that have not settled or still wait for their certificate. At
	// the limit, Submit answers CodeBusy. The limit is enough for a full backlog plus 2,000 builds a second
	// that take 12 s each.
	MaxUnderWay = 32768
	// MaxLive limits the number of builds in progress under rules 1 to 8. Later rules use MaxUnderWay.
	MaxLive = 16384
)

// builds holds the live builds and the newest settled ones, with an index for each order in which they are
// read. The rules for a build's lifecycle are in build.Build.
type builds struct {
	*basis
	withdrawals *withdrawals

	byID        map[ID]*build.Build // live builds and retained settled builds
	sequence    uint64              // builds submitted so far
	settlements uint64              // builds settled so far

	// The fields below are derived from the stored records, and are rebuilt when a snapshot is restored.
	live      map[ID]*build.Build
	moving    []*build.Build // live builds that are not just waiting in a queue, oldest first
	agenda    agenda         // index of the builds in moving, by the parties that have duties in them
	backlog   backlog
	settled   []ID                  // retained settled builds, oldest first
	differing []*build.Build        // the newest evidenceBuilds settled builds whose results differ
	verified  map[ID]ID             // newest retained build with a verified result, by cache key
	joinable  map[ID][]*build.Build // live builds that a submission may join, by cache key, oldest first
	nextTries map[ID]ID             // live and retained builds that replace another, by build.TryKey
	queues    map[string]*queue     // by pool
	deadlines deadlineQueue
	listed    map[ID]lists // for each build with InParts, the addresses of its worker lists when last touched
}

// lists holds the addresses of a build's two worker lists. Lists are replaced and never modified, so
// comparing addresses detects a change.
type lists struct{ eligible, names *build.Candidate }

func firstOf(list []build.Candidate) *build.Candidate {
	if len(list) == 0 {
		return nil
	}
	return &list[0]
}

// touchLists marks each of a build's two worker lists (Eligible and Names) for rehashing, if the list has been
// replaced.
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

// dropLists frees most of a build's worker lists after its transcript has been created. It keeps only the
// eligible workers that made an attempt. The lists grow with the pool: with 500 workers they would take up
// 90% of the farm state.
func (bs *builds) dropLists(b *build.Build) {
	if !b.Rules.Has(build.RuleSettledListsGo) {
		return
	}
	var eligible []build.Candidate // a new slice, because lists are never modified
	var kinds, classes []string
	for i, c := range b.Eligible {
		if slices.ContainsFunc(b.Attempts, func(a build.Attempt) bool { return a.Worker == c.Worker }) {
			eligible = append(eligible, c)
			if i < len(b.Kinds.Of) {
				kinds = append(kinds, b.Kinds.Of[i])
			}
			if n := len(b.Classes.Of); n > 0 {
				classes = append(classes, b.Classes.Of[min(i, n-1)])
			}
		}
	}
	b.Eligible, b.Kinds.Of, b.Classes.Of, b.Names = eligible, kinds, classes, nil
	bs.touchLists(b)
}

// build returns a live or retained build.
func (bs *builds) build(id ID) (*build.Build, bool) {
	b, ok := bs.byID[id]
	return b, ok
}

// liveBuild returns a build that has not settled, nil if there is none.
func (bs *builds) liveBuild(id ID) *build.Build { return bs.live[id] }

// liveCount returns how many builds have not settled.
func (bs *builds) liveCount() int { return len(bs.live) }

// newestFirst returns all live and retained builds, newest first.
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

// isActive reports whether anybody may have a duty in a build. It is false for a build that only
// waits in a queue.
func isActive(b *build.Build) bool {
	return b.State != build.Settled && (b.State != build.Queued || b.Dispatched || len(b.Attempts) > 0)
}

// liveByID returns the builds that have not settled, sorted by id.
func (bs *builds) liveByID() []*build.Build { return sortedValues(bs.live) }

// underWay returns the live builds that are not just waiting in a queue, oldest first. The list is valid
// only until a build changes.
func (bs *builds) underWay() []*build.Build { return bs.moving }

// takesPart reports whether an attempt's worker still takes part in the build.
func takesPart(a *build.Attempt) bool {
	return a.State != build.AttemptSilent && a.State != build.AttemptReleased && a.State != build.AttemptLimited
}

// countWithWorker counts the live builds in which a worker takes part.
func (bs *builds) countWithWorker(worker ID) (n int) {
	for _, b := range bs.moving {
		if hasPart(b, worker) {
			n++
		}
	}
	return n
}

// anyStarted reports whether some live build has started: a normal build has left the queue, or a
// challenge has its panel.
func (bs *builds) anyStarted() bool {
	for _, b := range bs.moving {
		if b.State != build.Challenged && (b.State != build.Queued || b.Dispatched) {
			return true
		}
	}
	return false
}

// contested reports whether a challenge of a build's result is under way.
func (bs *builds) contested(id ID) bool {
	for _, b := range bs.live { // any match is enough, so the order does not matter
		if b.Contest != nil && b.Contest.Build == id {
			return true
		}
	}
	return false
}

// submitted returns how many builds were ever submitted. That is also the
// sequence number of the next build.
func (bs *builds) submitted() uint64 { return bs.sequence }

// add adds a new build. The caller must then call changed.
func (bs *builds) add(b *build.Build) {
	bs.sequence++
	bs.byID[b.ID], bs.live[b.ID] = b, b
	bs.indexForJoins(b)
	bs.indexTry(b)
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
	bs.indexForJoins(b)
	bs.settlements++
	b.SettledOrder = bs.settlements
	bs.retain(b)
	return true
}

// retain adds the newest settled build to the indexes.
func (bs *builds) retain(b *build.Build) {
	bs.settled = append(bs.settled, b.ID)
	bs.addToCache(b)
	if resultsMayDiffer(b) {
		if bs.differing = append(bs.differing, b); len(bs.differing) > evidenceBuilds {
			bs.dropOldestDiffering()
		}
	}
}

// dropOldestDiffering removes the oldest build from bs.differing, so the build's workers are no longer asked to
// upload their outputs. It also notifies those workers of the change.
func (bs *builds) dropOldestDiffering() {
	bs.concerned.add(partiesOf(bs.differing[0])...)
	bs.differing = slices.Delete(bs.differing, 0, 1)
}

// unexplained returns the settled builds with differing results whose workers
// are asked to upload their outputs.
func (bs *builds) unexplained() []*build.Build { return bs.differing }

// indexBuild updates the indexes for b's current state and deadline.
func (bs *builds) indexBuild(b *build.Build) {
	bs.deadlines.set(b)
	rests := bs.backlog.set(b)
	bs.moving = setListed(bs.moving, b, isActive(b))
	bs.agenda.set(b, isActive(b) && !rests)
	q := bs.queues[b.Terms.Pool]
	if q == nil {
		q = newQueue()
		bs.queues[b.Terms.Pool] = q
	}
	q.set(b)
}

// setListed inserts b into a list if `with` is true, and otherwise removes b. The list stays in order of submission.
func setListed(list []*build.Build, b *build.Build, with bool) []*build.Build {
	switch at, in := slices.BinarySearchFunc(list, b, bySubmission); {
	case in && !with:
		return slices.Delete(list, at, at+1)
	case !in && with:
		return slices.Insert(list, at, b)
	}
	return list
}

// due returns the live build with the earliest deadline, if that deadline has passed.
func (bs *builds) due() (*build.Build, bool) {
	id, ok := bs.deadlines.due(bs.now)
	return bs.byID[id], ok
}

// nextDeadline returns the earliest deadline of any build, in farm time.
func (bs *builds) nextDeadline() (at int64, ok bool) { return bs.deadlines.next() }

// forgetSettled drops the oldest settled builds until at most bs.retained are left. Every node has
// archived the dropped builds by then.
func (bs *builds) forgetSettled() {
	for len(bs.settled) > bs.retained {
		old := bs.byID[bs.settled[0]]
		bs.dropFromCache(old)
		bs.forgetTry(old)
		if len(bs.differing) > 0 && bs.differing[0] == old {
			bs.dropOldestDiffering()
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
	bs.joinable, bs.nextTries = map[ID][]*build.Build{}, map[ID]ID{}
	bs.agenda, bs.differing, bs.backlog = newAgenda(), nil, backlog{workers: map[ID]*workerBacklog{}, noted: map[ID]backlogNote{}}
	for id, b := range bs.byID { // the order does not matter: each index is a set or sorts itself
		bs.touch(kindBuild, id)
		bs.touchLists(b)
		bs.indexTry(b)
		if b.State != build.Settled {
			bs.live[id] = b
			bs.indexForJoins(b)
			bs.indexBuild(b)
		}
	}
	for _, b := range bySequence(bs.byID, func(a, b *build.Build) int { return cmp.Compare(a.SettledOrder, b.SettledOrder) }) {
		if b.State == build.Settled {
			bs.retain(b)
		}
	}
}
