package worker

import (
	"time"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// A flat pool does not stop a build at its declared size. So a requester could declare a small size and get a
// low bid for a long build. The worker remembers each account that did so, and for a while computes its bids
// for that account from the build's time limit instead of the declared time.
const (
	// A build has overrun if it took at least overrunMultiple times its declared time and at least
	// overrunLeast. A rate pool with the default rules stops a build at that point.
	overrunMultiple = 4
	overrunLeast    = 10 * time.Second
	overrunAge      = 24 * time.Hour
)

// overrunRecord says when one of an account's builds last took far longer than its declared time.
type overrunRecord struct{ WallMillis int64 }

func (r *overrunRecord) Code(c *wire.Coder) { c.I64(&r.WallMillis) }

func (r *overrunRecord) written() time.Time { return time.UnixMilli(r.WallMillis) }

func accountKey(account string) build.ID { return wire.NewHasher("overrun").Text(account).Sum() }

// noteOverrun remembers an account if the worker priced its build by the
// declared time and the build took far longer.
func (w *workshop) noteOverrun(l assignment, p *Product) {
	if l.bidMillis <= 0 || p.ran-p.Lost < max(overrunLeast, overrunMultiple*time.Duration(l.bidMillis)*time.Millisecond) {
		return
	}
	w.log.Warn("the build took far longer than it declared; a price per second counts the time limit of this account's builds for a day",
		"build", full(l.build), "declared_ms", l.bidMillis, "ran_ms", p.ran.Milliseconds())
	if err := w.stateDB.Put(bucketOverruns, accountKey(l.account), &overrunRecord{time.Now().UnixMilli()}); err != nil {
		w.log.Warn("the overrun is not remembered", "why", err)
	}
}

// pricedMillis returns the time by which a price per second is multiplied. It is the declared time, or the time
// limit if no time is declared or the account has recently overrun.
func (b *bidder) pricedMillis(c call) (int64, error) {
	var r overrunRecord
	found, err := b.stateDB.Get(bucketOverruns, accountKey(c.account), &r)
	if c.declaredMillis <= 0 || found && time.Since(r.written()) < overrunAge {
		return c.timeoutMillis, err
	}
	return c.declaredMillis, err
}
