package buildindex

import (
	"context"
	"encoding/binary"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Totals counts the builds of all accounts that settled in a period. It has only facts that the log shows to everybody.
type Totals struct {
	Start time.Time // not encoded
	// Builds counts all builds. Timed counts the builds with a result, and Millis is the sum of their times from submission
	// to delivery.
	Builds, Timed, Millis int64
	// Reproduced counts the actions that other machines rebuilt with the same result. Differing counts the actions that
	// they rebuilt with a different result.
	Reproduced, Differing int64

	last uint64 // item of the log
}

// Code implements wire.Record.
func (t *Totals) Code(c *wire.Coder) {
	for _, n := range []*int64{&t.Builds, &t.Timed, &t.Millis, &t.Reproduced, &t.Differing} {
		c.I64(n)
	}
	c.U64(&t.last)
}

// Add adds the counts of another period.
func (t *Totals) Add(o Totals) {
	t.Builds, t.Timed, t.Millis = t.Builds+o.Builds, t.Timed+o.Timed, t.Millis+o.Millis
	t.Reproduced, t.Differing = t.Reproduced+o.Reproduced, t.Differing+o.Differing
}

func hourOf(wallMillis int64) uint64 { return uint64(max(0, wallMillis) / time.Hour.Milliseconds()) }

// Hours returns the totals of each hour in which a build settled, the oldest first.
func (x *Index) Hours(ctx context.Context) (all []Totals, _ error) {
	err := x.scan(ctx, []byte{hourKey}, func(key, value []byte) {
		if t := (Totals{}); len(key) == 9 && wire.Decode(value, &t) == nil {
			t.Start = time.Unix(3600*int64(binary.BigEndian.Uint64(key[1:])), 0).UTC()
			all = append(all, t)
		}
	})
	return all, err
}

func (c *counts) addToHour(item uint64, t *build.Transcript, view *gavelv1.Build) error {
	hour := hourOf(t.WallMillis)
	sum := c.hours[hour]
	if sum == nil {
		sum = new(Totals)
		if found, err := c.get(numbered(hourKey, hour), sum); err != nil {
			return err
		} else if !found {
			*sum = Totals{}
		}
		c.hours[hour] = sum
	}
	sum.last = item
	sum.Builds++
	if view.Contest != nil { // a challenge repeats a build that is counted already
		return nil
	}
	public := &display.Facts{Build: view}
	whole := public.Whole()
	if view.Status != "" {
		sum.Timed, sum.Millis = sum.Timed+1, sum.Millis+whole.TotalMillis
	}
	if public.RowCount() == 0 {
		sum.addAction(whole)
	}
	for row := range public.RowCount() {
		sum.addAction(public.Row(row, nil))
	}
	return nil
}

func (t *Totals) addAction(o *display.Overview) {
	if o.Trust == display.NotReproducible {
		t.Differing++
	} else if o.ReproducedBy > 0 {
		t.Reproduced++
	}
}
