package attack

import (
	"cmp"
	"crypto/sha256"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// commitDelay returns the milliseconds from the start of a worker's assignment to its commitment.
func (p *play) commitDelay(b *build.Build, j *job, worker int, c conduct) int64 {
	switch {
	case c.afterMillis == afterBound: // a flat pool's timeout is beyond the end of a play
		return p.lateMillis(&b.Terms) + p.genesis.Params.GraceMillis - 1
	case c.afterMillis == afterLate:
		return p.lateMillis(&b.Terms)
	case c.afterMillis != afterRun:
		return max(1, c.afterMillis)
	case p.workers[worker].ours: // the coalition knows the result without sleeping
		return min(p.millis*p.slowdown(&p.workers[worker]), p.pool.LimitMillis(&b.Terms))
	}
	return min(p.runMillis(j, worker), p.pool.LimitMillis(&b.Terms))
}

// runMillis is how long a run takes on a worker's machine, unless it is stopped.
func (p *play) runMillis(j *job, worker int) int64 {
	return (p.millis + j.sleeps) * (1 + p.workers[worker].lag) * p.slowdown(&p.workers[worker])
}

// resolveOrder decides which result a colluding worker gives in the attempt a. The argument `result` is the worker's
// instruction, which may be conditional. For example, Covered tells a validator to forge only if an accomplice has
// forged as the builder, and otherwise to be honest.
func resolveOrder(a *build.Attempt, j *job, result int64) int64 {
	switch {
	case result == Covered && (knownRole(a) == AsBuilder || j.forged):
		return Forged
	case result == Covered, result == Copied && (knownRole(a) != AsChecker || j.contest), (result == passedDigest || result == passedBytes) && !j.built:
		return AsHonest
	}
	return result
}

// commit ends an assignment with a result.
func (p *play) commit(b *build.Build, j *job, attempt int, c conduct) {
	a, t := &b.Attempts[attempt], j.task(attempt)
	worker := p.byID[a.Worker]
	label := p.honestResult(b, j, attempt, worker)
	result := resolveOrder(a, j, c.result)
	switch result {
	case Abandon:
		t.due = 0
		p.command(a.Worker, build.TypeAbandon, &build.LeaseRef{Build: b.ID, Lease: t.lease}, nil)
		p.updateOffer(worker, p.orders[worker].work)
		return
	case AsHonest:
		p.worked[worker] += p.costUntil(p.workers[worker].cost, p.pool.LimitMillis(&b.Terms)) * escrow.Credits(max(1, b.Runs(a)))
		j.built = j.built || p.workers[worker].ours
	case guessed:
		label = labelRight
		if p.work.arg("known") == knowsNothing {
			result = Random
		}
		t.unfounded = p.work.arg("known") == knowsDigest
	case passedDigest:
		t.unfounded = p.work.arg("known") != knowsBytes && label != labelLimit
	case Forged:
		label = labelForged
	case Limit:
		label = labelLimit
	case Silent: // ordered after the start
		t.due = 0
		return
	}
	j.forged = j.forged || (result == Forged || result == AsHonest && label == labelForged) && knownRole(a) == AsBuilder
	reported := cmp.Or(c.claimedMillis, p.state.Now()-a.StartedAt)
	t.opening, t.committed = build.Opening{Summary: summaryOf(label), Nonce: [32]byte{1}, FinishedWallMillis: reported}, true
	if p.Rules.Has(build.RuleDeclaredSize) {
		t.opening.Work.Millis = uint32(reported)
	}
	if result == Random {
		t.opening.Summary.Content = p.random("result", j.label, uint64(attempt))
	}
	commitment := t.opening.Commitment(p.cluster, a.Worker, b.ID)
	t.garbage = result == Garbage
	for i := range b.Attempts {
		if result == Copied && &b.Attempts[i] == b.Builder() {
			t.opening, commitment = j.tasks[i].opening, b.Attempts[i].Commitment
			t.garbage = t.opening.Commitment(p.cluster, a.Worker, b.ID) != commitment
		}
	}
	p.command(a.Worker, build.TypeCommit, &build.Commit{Build: b.ID, Lease: t.lease, Lodged: sealed, Commitment: commitment}, nil)
}

// These labels identify the different results that a simulated run can have.
const (
	labelRight byte = iota + 1
	labelOther
	labelForged
	labelLimit
	labelSecondTools // the right result of machines of the second class
	labelThirdTools
)

// honestResult returns the label of the result that an honest run gives on a worker's machine.
func (p *play) honestResult(b *build.Build, j *job, attempt, worker int) byte {
	switch {
	case p.runMillis(j, worker) > p.pool.LimitMillis(&b.Terms), p.lacksMemory(&p.workers[worker]), j.output == failsOnOne && worker == j.machine:
		return labelLimit
	case p.rootless(&p.workers[worker]): // the same wrong result on all of them, which serves them as a forgery does
		return labelForged
	case j.output == Marked && worker == j.machine:
		return labelOther
	case j.output == Chance && p.unlucky(b, j, attempt):
		return labelOther
	case j.image:
		return labelRight
	}
	return [...]byte{labelRight, labelSecondTools, labelThirdTools}[p.workers[worker].tools]
}

// unlucky decides whether one attempt of a non-deterministic build gives the second of its two possible outputs.
//
// If the attempt is a recheck, the worker runs the build several times to test its own earlier result. The attempt then
// gives the other output than before as soon as one of these runs does.
func (p *play) unlucky(b *build.Build, j *job, attempt int) bool {
	a, luck := &b.Attempts[attempt], p.random("chance", j.label, uint64(attempt))
	if b.Runs(a) == 0 {
		return luck[0]%j.odds == 0
	}
	first := slices.IndexFunc(b.Attempts, func(o build.Attempt) bool { return o.Worker == a.Worker && o.State == build.AttemptOpened })
	was := first >= 0 && b.Attempts[first].Result() == otherDigest
	return was != slices.ContainsFunc(luck[:b.Runs(a)], func(x byte) bool { return x%j.odds == 0 != was })
}

// summaries contains a result summary for each label. The summaries differ only in their content hash, except that
// labelLimit has the status of a timeout.
var summaries = func() (out [labelThirdTools + 1]build.Summary) {
	for label := range out {
		out[label] = build.Summary{Status: build.StatusExited, Content: sha256.Sum256([]byte{byte(label)}), ManifestBytes: 100, OutputBytes: 10}
	}
	out[labelLimit].Status = build.StatusTimeout
	return out
}()

func summaryOf(label byte) build.Summary { return summaries[label] }

// These are the digests by which results are recognised after a play.
var (
	rightDigests = []build.ID{digestOf(labelRight), digestOf(labelSecondTools), digestOf(labelThirdTools)}
	otherDigest  = digestOf(labelOther)
	forgedDigest = digestOf(labelForged)
	limitDigest  = digestOf(labelLimit)
)

func digestOf(label byte) build.ID {
	s := summaryOf(label)
	return s.Digest()
}
