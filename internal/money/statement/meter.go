package statement

import (
	"slices"
	"strconv"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// meter contains the rates and times from which a statement line's amount is computed in a pool that pays by time.
type meter struct {
	cpuMillis, fixedMillis int64
	// The field own sums up the runs of the worker whose line this is. In a requester's line for a build, it sums up the
	// builder's runs, and the field rebuilds sums up all other runs.
	own, rebuilds runs
}

// runs sums up the runs that are paid at one rate. cost is the sum of their earnings, each rounded down.
type runs struct {
	rate, cost escrow.Credits
	n, millis  int64
}

func (r *runs) add(more runs) {
	r.rate, r.cost, r.n, r.millis = more.rate, r.cost+more.cost, r.n+more.n, r.millis+more.millis
}

// columns returns the CSV columns that follow a line's amount. The last column is the part of the amount that does not
// pay for time.
func (m *meter) columns(amount escrow.Credits) []string {
	if m == nil {
		return make([]string, meteredColumns-firstColumns)
	}
	out := []string{Seconds(m.cpuMillis), Seconds(m.fixedMillis)}
	for _, r := range []runs{m.own, m.rebuilds} {
		out = append(out, r.rate.String(), strconv.FormatInt(r.n, 10), Seconds(r.millis))
	}
	return append(out, (max(amount, -amount) - m.own.cost - m.rebuilds.cost).String())
}

// builderRate returns the whole rate of a build's builder. A result that nobody has confirmed earns only the builder's own
// ask or bid.
func builderRate(t *build.Transcript) escrow.Credits {
	b := &t.Build
	if b.Verdict == build.NonDeterministic || b.Verdict == build.EnvironmentDependent {
		return b.OwnBid(&t.Pool).Rate()
	}
	return b.BuilderPay(&t.Pool).Rate()
}

// addMeters adds the paid runs of a build that is paid by time to its requester's line, and to the lines of its workers.
func (e *entryLines) addMeters(t *build.Transcript, requester raftfsm.ID) {
	b, rules := &t.Build, &t.Pool.Rate
	if !t.Pool.PaysByTime() {
		return
	}
	meterOf := func(l *line) *meter {
		if l.meter == nil {
			l.meter = &meter{cpuMillis: rules.PaidCPUMillis(b.Terms.Size), fixedMillis: rules.FixedMillis}
		}
		return l.meter
	}
	bill := meterOf(e.line(lineKey{account: requester, build: b.ID, kind: kindBuild}))
	for i := range b.Attempts {
		a := &b.Attempts[i]
		kind, rate, n, millis := kindOf(b, a), rules.ValidatorRate, int64(1), b.PaidMillis(&t.Pool, a)
		if kind == kindPrice {
			rate = builderRate(t)
		} else if a.State != build.AttemptOpened && a.State != build.AttemptCommitted {
			continue
		} else if b.VariedBy(a) != 0 {
			n = 2
		}
		run := runs{rate, escrow.Credits(n) * rules.Cost(rate, b.Terms.Size, millis), n, n * millis}
		// A fine may pay a part of a fee. The worker then has two lines, and the run stands in the first.
		first := true
		for _, l := range e.all {
			if l.account == a.Worker && l.build == b.ID && l.kind == kind && l.amount > 0 {
				m := meterOf(l)
				if first {
					m.own.add(run)
				}
				first = false
			}
		}
		// The requester pays for the first runs also if their workers have not earned it. The treasury then gets the pay.
		switch {
		case !slices.ContainsFunc(b.Transfers, func(m build.Transfer) bool {
			return m.From == build.EscrowID(b.ID) && m.Purpose == kind && (m.To == a.Worker || first && a.Round == build.RoundFirst && !slices.Contains(b.Named(), m.To))
		}):
		case kind == kindPrice:
			bill.own.add(run)
		default:
			bill.rebuilds.add(run)
		}
	}
}
