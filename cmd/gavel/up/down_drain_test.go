//go:build linux

package up

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// busyFarm has one worker. It builds until `builds`, and may be drawn until `drawn`. No coordinator answers after `silent`.
type busyFarm struct {
	builds, drawn, silent time.Time
	leaving, goodbye      bool
	sent                  []build.Type
}

func (f *busyFarm) Do(_ context.Context, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error) {
	f.sent = append(f.sent, kind)
	if m, ok := payload.(*build.Leave); ok {
		f.leaving = true
		f.goodbye = m.Step == build.LeaveGoodbye
	}
	return new(gavelv1.Receipt), nil
}

func (f *busyFarm) duties(ctx context.Context) (*gavelv1.Assignments, error) {
	if time.Now().After(f.silent) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	a := &gavelv1.Assignments{Registered: true, Attendance: &gavelv1.Attendance{Starts: 1, Leaving: f.leaving, Goodbye: f.goodbye}}
	if time.Now().Before(f.builds) {
		a.Leases = []*gavelv1.Lease{{Build: make([]byte, 32), Lease: make([]byte, 32)}}
	}
	if f.leaving && time.Now().Before(f.drawn) {
		a.Attendance.Needing = 1
	}
	return a, nil
}

// gavel down promised to end a seller's builds, dropped them after 25 s, and the seller was fined.
func TestDownWaitsForASellersBuilds(t *testing.T) {
	const hour = time.Hour
	leave, abandon := build.TypeLeave, build.TypeAbandon
	for name, c := range map[string]struct {
		builds, drawn, silent, waits time.Duration
		leaving                      bool
		sent                         []build.Type
		says                         string
	}{
		"idle":            {silent: hour, sent: []build.Type{leave}},
		"a long build":    {builds: 9 * time.Minute, silent: hour, waits: 9 * time.Minute, sent: []build.Type{leave}, says: "sam drains: it takes no new work, and waits for 1 build"},
		"a likely seat":   {drawn: time.Minute, silent: hour, waits: time.Minute, sent: []build.Type{leave}, says: "The fine is 1 credit for each build"},
		"a second time":   {builds: hour, silent: hour, leaving: true, sent: []build.Type{leave, abandon}, says: "sam gives up 1 build. The fine is 1 credit."},
		"the farm is off": {builds: hour, silent: time.Minute, waits: time.Minute + answerWait, sent: []build.Type{leave}, says: "no coordinator has answered"},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			f := &busyFarm{builds: began.Add(c.builds), drawn: began.Add(c.drawn), silent: began.Add(c.silent), leaving: c.leaving}
			var said strings.Builder
			say := func(format string, args ...any) { fmt.Fprintf(&said, format+"\n", args...) }
			s := &seller{name: "sam", farm: f, info: &gavelv1.InfoResponse{ValidatorFee: int64(escrow.One)}, say: say}
			if _, err := s.drain(t.Context()); err != nil {
				say("%v", err)
			}
			if waited := time.Since(began); waited < c.waits || waited > c.waits+drainEvery {
				t.Errorf("%s: waited %v, want %v", name, waited, c.waits)
			}
			if !slices.Equal(f.sent, c.sent) || !strings.Contains(said.String(), c.says) || c.says == "" && said.Len() > 0 {
				t.Errorf("%s: sent %v and said %q, want %v and %q", name, f.sent, said.String(), c.sent, c.says)
			}
		})
	}
}

func TestDownDrainsOnlyInPoolsWithPrices(t *testing.T) {
	info := &gavelv1.InfoResponse{Pools: []*gavelv1.Pool{
		{Name: "default", Lane: "spot"}, {Name: "own", Lane: "house"}, {Name: "lent", Lane: "house"}, {Name: "rate", Lane: "rate", Shares: "lent"},
	}}
	for pool, want := range map[string]bool{"": true, "default": true, "own": false, "lent": true} {
		if hasPrices(info, pool) != want {
			t.Errorf("pool %q: want prices: %t", pool, want)
		}
	}
}
