package statement

import (
	"cmp"
	"encoding/csv"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"gavel/api"
	"gavel/internal/money/csvcells"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// line is one row of a statement: a change of an account's balance, or one of its builds.
type line struct {
	lineKey
	pool string
	// coreMillis is the duration of the account's own runs multiplied by their declared cores, in core-milliseconds.
	//
	// A requester's line for a build uses both fields. There coreMillis is the builder's time, and rebuildMillis is the
	// time of all other runs of that build.
	coreMillis, rebuildMillis int64
	amount                    escrow.Credits // below 0 if the account paid
	meter                     *meter         // nil unless the line pays for runs in a pool that pays by time
	outcome                   string         // only in a requester's line for a build
}

// lineKey identifies a statement line within one log entry. Movements with the same key are added up in one line.
type lineKey struct {
	account, other, build raftfsm.ID
	kind, reference       string
}

// kindBuild is the kind of a requester's line for a build. The line's amount is everything that the build's escrow paid
// to other accounts.
const kindBuild = "build"

// kindPrice is the label of the statement line that shows a builder's pay.
const kindPrice = "price"

var header = []string{
	"time", "account", "team", "kind", "other", "build", "pool", "reference", "core_seconds", "rebuild_core_seconds", "credits",
	"cores", "fixed_seconds", "rate", "runs", "paid_seconds", "rebuild_rate", "rebuild_runs", "rebuild_paid_seconds", "other_credits",
	"outcome", "project", "job", "commit",
}

// Releases only add columns at the end. The first statements had firstColumns columns, and those of release 0.8 had
// meteredColumns. The log decides the first loggedColumns. The remaining columns are the buyer's own words.
const (
	firstColumns   = 11
	meteredColumns = 20
	loggedColumns  = 21
)

func (l *line) write(w *csv.Writer, s *raftfsm.State, at time.Time, team string) error {
	var other, id string
	if l.other != (raftfsm.ID{}) {
		other = s.Name(l.other)
	}
	if l.build != (raftfsm.ID{}) {
		id = hex.EncodeToString(l.build[:])
	}
	return w.Write(slices.Concat([]string{
		at.Format(time.RFC3339), csvcells.Text(s.Name(l.account)), csvcells.Text(team), l.kind, csvcells.Text(other), id, csvcells.Text(l.pool), csvcells.Text(l.reference),
		Seconds(l.coreMillis), Seconds(l.rebuildMillis), l.amount.String(),
	}, l.meter.columns(l.amount), []string{l.outcome}, purposeCells(api.Purpose{})))
}

// Seconds writes milliseconds as seconds with three decimals.
func Seconds(millis int64) string { return fmt.Sprintf("%d.%03d", millis/1000, millis%1000) }

// owners maps a ledger account to the account that owns its credits. A build's escrow belongs to the requester until it
// is paid out, and a CI job's budget belongs to its payer.
type owners map[raftfsm.ID]raftfsm.ID

func (o owners) ownerOf(s *raftfsm.State, account raftfsm.ID) raftfsm.ID {
	if job, ok := s.Job(account); ok {
		o[account] = job.Payer // the entry that closes the job still moves its credits
	} else if _, open := s.Account(account); open && !s.KeyRevoked(account) {
		delete(o, account) // the key of a closed job can open an account of its own
	}
	return cmp.Or(o[account], account)
}

// entryLines collects the lines of one entry, in the order in which they first occur.
type entryLines struct {
	all   []*line
	byKey map[lineKey]*line
}

func (e *entryLines) line(k lineKey) *line {
	if e.byKey[k] == nil {
		e.byKey[k] = &line{lineKey: k}
		e.all = append(e.all, e.byKey[k])
	}
	return e.byKey[k]
}

// linesOf returns the lines of an entry, for all accounts.
func (o owners) linesOf(s *raftfsm.State, a *raftfsm.Applied) ([]*line, error) {
	e := entryLines{byKey: map[lineKey]*line{}}
	for i := range a.Bookings {
		o.addMovement(&e, s, &a.Bookings[i])
	}
	for _, raw := range a.Transcripts {
		var t build.Transcript
		if err := wire.Decode(raw.Bytes, &t); err != nil {
			return nil, fmt.Errorf("reading the transcript of build %x: %w", raw.Build, err)
		}
		e.addCoreTime(&t.Build, o.ownerOf(s, t.Build.Requester))
		e.addMeters(&t, o.ownerOf(s, t.Build.Requester))
		e.line(lineKey{account: o.ownerOf(s, t.Build.Requester), build: t.Build.ID, kind: kindBuild}).outcome = outcomeOf(&t)
		delete(o, build.EscrowID(raw.Build))
	}
	for _, l := range e.all {
		if b, ok := s.Build(l.build); ok {
			l.pool = b.Terms.Pool
		}
	}
	return e.all, nil
}

// addMovement adds a movement to the statement lines of its payer and its payee. It skips a movement between accounts
// of one owner.
func (o owners) addMovement(e *entryLines, s *raftfsm.State, m *escrow.Booking) {
	from, escrowed := o.ownerOf(s, m.From), build.EscrowID(m.Build)
	if _, known := o[escrowed]; !known && m.To == escrowed {
		o[escrowed] = from
	}
	to := o.ownerOf(s, m.To)
	if from == to || m.Amount == 0 {
		return
	}
	kind := cmp.Or(m.Purpose, m.Kind.String())
	e.line(lineKey{to, from, m.Build, kind, m.Reference}).amount += m.Amount
	if m.From == escrowed {
		e.line(lineKey{account: from, build: m.Build, kind: kindBuild}).amount -= m.Amount
	} else {
		e.line(lineKey{from, to, m.Build, kind, m.Reference}).amount -= m.Amount
	}
}

// addCoreTime adds the core-seconds of a settled build to its requester's line, and to the lines that pay its runs.
func (e *entryLines) addCoreTime(b *build.Build, requester raftfsm.ID) {
	own := e.line(lineKey{account: requester, build: b.ID, kind: kindBuild})
	for i := range b.Attempts {
		a := &b.Attempts[i]
		used, kind := coreMillis(b, a), kindOf(b, a)
		if kind == kindPrice {
			own.coreMillis = used
		} else {
			own.rebuildMillis += used
		}
		if paid := e.byKey[lineKey{account: a.Worker, other: requester, build: b.ID, kind: kind}]; paid != nil {
			paid.coreMillis += used
		}
	}
}

// kindOf returns the label under which a statement lists the pay for attempt a: "price" for the builder, "validator"
// for a validator's first run, and otherwise the name of the attempt's round.
func kindOf(b *build.Build, a *build.Attempt) string {
	switch {
	case a == b.Builder():
		return kindPrice
	case a.Round == build.RoundFirst:
		return "validator"
	}
	return a.Round.String()
}

// coreMillis returns the duration that a run reported, multiplied by the build's declared cores (one by default). The
// duration is capped at the build's timeout. It is 0 if the worker did not reveal its result.
func coreMillis(b *build.Build, a *build.Attempt) int64 {
	o := &a.Opening
	took := cmp.Or(int64(o.Work.Millis), max(0, o.FinishedWallMillis-o.StartedWallMillis))
	return min(took, b.Terms.TimeoutMillis) * int64(cmp.Or(b.Terms.Size.CPUMillis, 1000)) / 1000
}

// outcomeOf returns how a settled build ended. Signed statements contain these words, so a change breaks their check.
func outcomeOf(t *build.Transcript) string {
	b := &t.Build
	agreeing := b.Agreeing()
	switch {
	case b.Stopped(&t.Pool):
		return "stopped"
	case b.Verdict == build.Failed:
		return "no-result" // "failed" says that the command has failed
	case b.Contest != nil || len(agreeing) == 0:
		return b.Verdict.String()
	}
	result := &b.Attempts[agreeing[0]].Opening
	switch {
	case result.Summary.Status != build.StatusExited || result.Summary.ExitCode != 0:
		return "failed"
	case b.Verdict != build.Agreed && b.Verdict != build.Judged && b.Verdict != build.Unsampled:
		return b.Verdict.String()
	case len(result.Rows) > 0:
		return "ended" // the log does not say whether the actions of a shift have passed
	}
	return "passed"
}
