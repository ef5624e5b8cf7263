package worker

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"gavel/api/action"
	"gavel/cas"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// annexing is a worker with a shift of three annexed rows. Row 1 is a test. All print on both streams.
func annexing(t *testing.T, end sandbox.Result) *answering {
	b := newAnswering(t)
	b.runner.run = func(_ context.Context, s sandbox.Spec) (sandbox.Result, error) {
		fmt.Fprint(s.Stdout, "out of ", s.Argv[1])
		fmt.Fprint(s.Stderr, "err of ", s.Argv[1])
		_, err := writeOutputs(s, s.Argv[1])
		return end, err
	}
	for i, row := range b.rows {
		row.Annexed, row.Test = true, i == 1
		rawAction, rawCommand, err := row.Encode()
		b.put(err, rawAction, rawCommand)
	}
	shift, blobs, err := action.NewShift(b.rows, int64(len(b.rows))*action.RowMillis)
	for _, raw := range blobs {
		b.put(err, raw)
	}
	b.shift = shift
	return b
}

// delivered has the worker build an action, restart and upload. It returns the opening and the annex in the store.
func (b *answering) delivered(a *action.Action, change func(*assignment)) (*build.Opening, *sideoutputs.Annex) {
	b.t.Helper()
	l := b.parsed(b.assignment("l", true))
	l.action, l.account, l.rules = a.Digest, "a", build.RulesAssured
	if change != nil {
		change(&l)
	}
	b.put(b.w.executor.serve(b.t.Context(), l))
	o := b.opening(b.commits()[0])
	b.restart()
	w := b.w.executor
	d := deliverer{cluster: w.cluster, stateDB: w.stateDB, blobs: w.blobs, kept: w.kept, slots: w.slots, log: w.log}
	b.put(d.Upload(b.t.Context(), upload{assignment: l.id, build: l.build, result: o.Summary.Digest()}))
	x, err := sideoutputs.Decode(b.stored(sideoutputs.Digest(&o.Annex)))
	b.put(err)
	for _, d := range x.Blobs() {
		b.stored(d)
	}
	return o, x
}

func (b *answering) stored(d cas.Digest) []byte {
	b.t.Helper()
	raw, err := cas.ReadAll(b.t.Context(), b.store, d)
	b.put(err)
	return raw
}

func (b *answering) text(s sideoutputs.Stream) string {
	b.t.Helper()
	plain, err := s.Open(b.sealKeys[0], b.stored(s.Stored().Digest()))
	b.put(err)
	return string(plain)
}

func TestTheAnnexOfALoneAction(t *testing.T) {
	for name, c := range map[string]struct {
		row             int
		status          sandbox.Status
		outputs, listed bool // in the manifest, and in the annex
	}{
		"a build":                   {0, sandbox.Exited, true, false},
		"a test":                    {1, sandbox.Exited, false, true},
		"a build at its time limit": {0, sandbox.Timeout, false, true},
		"a build without memory":    {0, sandbox.OOM, false, false},
	} {
		b := annexing(t, sandbox.Result{Status: c.status, Detail: "a remark"})
		o, x := b.delivered(b.rows[c.row], nil)
		r, row := x.Runs[0], fmt.Sprint("row", c.row)
		if b.text(r.Stdout) != "out of "+row || b.text(r.Stderr) != "err of "+row || b.text(r.Remarks) != "gavel: a remark\n" || r.TookMillis == 0 {
			t.Errorf("%s: %+v", name, r)
		}
		if (o.Summary.OutputBytes > 0) != c.outputs || (len(r.Files) > 0) != c.listed || o.Annex.Skips(0) == c.outputs {
			t.Errorf("%s: %+v with the files %v", name, o, r.Files)
		}
	}
}

func TestRowsKeepTheirRuns(t *testing.T) {
	b := annexing(t, sandbox.Result{Status: sandbox.Exited})
	b.answer("a", 1, 2)
	o, x := b.delivered(b.shift, func(l *assignment) { l.answered = true })
	if b.runner.count() != 3 || fmt.Sprint(o.Annex.TestRuns()) != "[1]" || len(o.Annex.Streams) != 4 {
		t.Errorf("%d runs for %+v", b.runner.count(), o.Annex)
	}
	for i, r := range x.Runs {
		if b.text(r.Stdout) != fmt.Sprint("out of row", i) || (len(r.Files) > 0) != (i == 1) {
			t.Errorf("row %d: %+v", i, r)
		}
	}
	recheck := b.parsed(b.assignment("again", false))
	recheck.action, recheck.rules, recheck.again, recheck.runs, recheck.rows.plan = b.shift.Digest, build.RulesAssured, true, 2, "kkk"
	b.put(b.w.executor.serve(t.Context(), recheck))
	if again := b.opening(b.commits()[1]); b.runner.count() != 3 || again.Annex.Sum != o.Annex.Sum {
		t.Errorf("a recheck that keeps all rows has %+v after %d runs", again.Annex, b.runner.count())
	}
}

func TestAShiftThatFailsHasAnAnnex(t *testing.T) {
	b := annexing(t, sandbox.Result{Status: sandbox.Timeout})
	o, x := b.delivered(b.shift, nil)
	if o.Summary.Status != build.StatusTimeout || !x.Runs[0].EndedShift || b.text(x.Runs[0].Stderr) != "err of row0" || x.Runs[2].TookMillis != 0 {
		t.Errorf("%v: %+v", o.Summary.Status, x)
	}
	b.put(x.Check(&o.Annex, b.rows, sideoutputs.Failed(3), false))
}

func TestStreamsLeaveAPricedWorkerEncrypted(t *testing.T) {
	b := annexing(t, sandbox.Result{Status: sandbox.Exited, Detail: "a remark"})
	_, x := b.delivered(b.rows[0], func(l *assignment) { l.sealTo = new(b.sealKeys[0].Public()) })
	if got := b.text(x.Runs[0].Stdout); got != "out of row0" {
		t.Errorf("the requester reads %q", got)
	}
	for d := range b.store.blobs {
		if raw := b.stored(d); bytes.Contains(raw, []byte(" of row0")) || bytes.Contains(raw, []byte("a remark")) {
			t.Errorf("the store has %q", raw)
		}
	}

	// A requester must not be able to make workers fail with a key to which nothing can be encrypted.
	b = annexing(t, sandbox.Result{Status: sandbox.Exited})
	if o, x := b.delivered(b.rows[0], func(l *assignment) { l.sealTo = new(build.ID) }); len(x.Blobs()) > 0 || !o.Annex.Skips(0) {
		t.Errorf("with a key of zeros: %+v %+v", o.Annex, x)
	}
}
