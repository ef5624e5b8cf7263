package attack

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// retryMillis is the delay before a requester submits a refused build again.
const retryMillis = 1_000

// buildRequest is a requester's request for one build.
type buildRequest struct {
	by             build.ID
	price, risk    escrow.Credits
	validators     uint32
	sampled        bool // only half of such builds are validated
	hasTicket      bool
	declaredMillis int64 // in a pool that pays by time, and for a sized build
	guessed        bool  // no finished run backs declaredMillis
	job            job
}

// submit sends a build to the farm. If the farm refuses it, the requester retries until the time `until`. An until of 0
// means no retries.
func (p *play) submit(o buildRequest, until int64) {
	t := p.termsOf(&o)
	t.Validators, t.ValueAtRisk, t.DeadlineMillis = o.validators, o.risk, p.state.Now()+timeoutMillis
	// A batch draws by the build's id, so that of a needed build does not depend on other commands.
	t.ActionDigest = p.random("action", o.job.label, 0)
	if !o.job.needed {
		binary.BigEndian.PutUint64(t.ActionDigest[:], p.serial)
	}
	ticket := o.job.needed
	if o.sampled && !(o.guessed && p.pool.PaysByTime()) { // without validators the guess would be paid
		t.SamplePPM /= 2
	}
	if o.job.ours {
		t.Priority, t.DeadlineMillis = escrow.Credits(p.terms.arg("priority")), p.state.Now()+p.terms.arg("waits")
		if !o.job.needed { // a result that it needs must be verified
			t.SamplePPM, o.job.sleeps = uint32(p.terms.arg("sample"))*10_000, p.terms.arg("sleeps")
		}
		ticket = p.terms.arg("tickets") == ticketsEach || ticket && p.terms.arg("tickets") == ticketsNeeded
	}
	if p.Lane == build.LaneLottery { // its slots go to tickets
		t.Reserve = 0
		if ticket && !o.hasTicket {
			o.hasTicket = true
			p.command(o.by, build.TypeTickets, &build.BuyTickets{Pool: poolName, Count: 1}, nil)
		}
	}
	if o.job.image = o.job.image || p.work.arg("rootless") == Yes; o.job.image {
		t.Platform = "sha256:" + strings.Repeat("1", 64)
	}
	if p.work.arg("large") == Yes {
		t.InputBytes = largeBytes
	}
	t.Value = auction.Constant(t.Reserve)
	if falls := p.terms.arg("falls"); o.job.ours && falls > 0 {
		t.Value.Steps = append(t.Value.Steps, auction.Step{StartMillis: uint64(falls)})
	}
	t.Budget = p.budgetFor(&t, o.job.ours)
	p.command(o.by, build.TypeSubmit, &build.Submit{Terms: t}, func(out build.Outcome) {
		if out.Code == build.Done {
			j := o.job
			j.request = &o
			p.trackBuild(out.Subject, j)
			return
		}
		p.note("%s is refused a build: %s", p.nameOf(o.by), out.Detail)
		if out.Code == build.CodeTooFew && !o.job.ours {
			p.at(p.state.Now(), p.restake)
		}
		if again := p.state.Now() + retryMillis; again < until {
			p.at(again, func() { p.submit(o, until) })
		}
	})
	p.commands[len(p.commands)-1].Request = [16]byte(t.ActionDigest[:])
}

// resubmitStopped submits builds again that were cut short because their requesters declared too little run time. That
// happens in a pool that pays by time, which limits a run according to the declaration. The new submission guesses
// twice the time limit that the old one hit.
func (p *play) resubmitStopped() {
	p.watched = slices.DeleteFunc(p.watched, func(j *job) bool {
		b, ok := p.state.Build(j.id)
		if ok && b.State != build.Settled {
			return false
		}
		if ok && b.Delivered == limitDigest && p.pool.LimitMillis(&b.Terms) < b.Terms.TimeoutMillis {
			o, now := *j.request, p.state.Now()
			o.declaredMillis, o.guessed = 2*p.pool.LimitMillis(&b.Terms), true
			o.job.label += " again"
			p.at(now, func() { p.submit(o, now+timeoutMillis) })
		}
		return true
	})
}

// trackBuild starts tracking a build that the farm has accepted.
func (p *play) trackBuild(id build.ID, j job) {
	n := len(p.workers)
	j.id, j.prices, j.sealed, j.revealed = id, make([]escrow.Credits, n), make([]uint32, n), make([]uint32, n)
	j.number = len(p.jobs) + 1
	if j.label == "" {
		j.label = fmt.Sprintf("ours %d", j.number)
	}
	p.jobs[id] = &j
	if j.needed && p.pool.PaysByTime() {
		p.watched = append(p.watched, &j)
	}
	if j.output == failsOnOne {
		p.traps = append(p.traps, id)
	}
	if j.contest {
		p.note("the coalition challenges a result, as build %d", j.number)
		return
	}
	p.note("%s submits build %d", p.nameOf(p.requesterOf(&j)), j.number)
}
