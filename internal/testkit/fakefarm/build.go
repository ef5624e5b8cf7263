package fakefarm

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/internal/assurance"
	"gavel/internal/base/retry"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
)

// Build is a submission that the farm has taken.
type Build struct {
	ID    build.ID
	Terms build.Terms
	Shift bool
	Jobs  []string       // the names of its actions
	View  *gavelv1.Build // replaced at each change

	log     *gavelv1.LogChunk
	cancel  context.CancelFunc
	hurried bool
	annexed bool
}

func (b *Build) settled() bool { return b.View.State == build.Settled.String() }

// show changes the view of a build.
func (f *Farm) show(b *Build, do func(v *gavelv1.Build, now int64)) {
	f.change(func() {
		b.View = proto.CloneOf(b.View)
		do(b.View, time.Now().UnixMilli())
	})
}

// run takes a build from its submission to its settlement.
func (f *Farm) run(ctx context.Context, b *Build) {
	s := f.settings()
	verdict := cmp.Or(s.Ends, build.Cancelled)
	var w work
	if s.Ends == 0 && f.execute(ctx, b, &w) {
		validators, stop := context.WithTimeout(ctx, s.Verify)
		f.await(validators, func() bool { return b.hurried && !s.Unhurried })
		stop()
		if ctx.Err() == nil {
			verdict = w.verdict
		}
	}
	f.show(b, func(v *gavelv1.Build, now int64) {
		v.State, v.Verdict, v.SettledMillis, v.EarlyManifest = build.Settled.String(), verdict.String(), now, nil
		v.VerdictMillis = now
		if verdict != w.verdict {
			v.Interrupted = s.Interrupted
			return
		}
		delivered := w.builder
		if verdict == build.Judged {
			delivered = w.honest
		}
		for i, m := range []*build.Manifest{w.builder, w.honest, w.honest} {
			sum := f.Add(m.Bytes()).Sum()
			v.Attempts = append(v.Attempts, &gavelv1.Attempt{WorkerId: []byte{byte(i)}, Seat: uint32(i), Result: sum[:], Agreed: bytes.Equal(m.Bytes(), delivered.Bytes())})
		}
		if b.Terms.Size.Declared() {
			v.Attempts[0].Round, v.Attempts[0].WorkedMillis = build.RoundFirst.String(), (w.took - time.Duration(len(b.Jobs))*s.Sandbox).Milliseconds()
		}
		m, d := delivered, f.Add(delivered.Bytes())
		sum := d.Sum()
		v.Delivered, v.Result, v.Manifest, v.ManifestBytes, v.Status, v.ExitCode = true, sum[:], sum[:], uint64(d.Size), m.Status.String(), m.ExitCode
		f.showAnnex(b, v, &w)
		v.StreamsCompared = bytes.Repeat([]byte{sideoutputs.StdoutCompared}, len(w.annex.Runs))
		if v.LimitMillis = w.limit.Milliseconds(); m.Status == build.StatusTimeout && v.LimitMillis < b.Terms.TimeoutMillis {
			v.Status = "stopped"
		}
		v.RunMillis, v.RowChecks = w.took.Milliseconds(), w.checks
		v.Transfers = []*gavelv1.Transfer{{From: requester, Amount: int64(b.Terms.Budget)}, {To: requester, Amount: int64(b.Terms.Budget - s.Price)}}
	})
}

// execute is the builder's run, in a slot. It reports whether that has come to its end.
func (f *Farm) execute(ctx context.Context, b *Build, w *work) bool {
	if !f.await(ctx, func() (free bool) {
		if free = f.busy < f.set.Slots; free {
			f.busy++
			*w = f.work(b)
		}
		return free
	}) {
		return false
	}
	defer f.change(func() { f.busy-- })
	f.show(b, func(v *gavelv1.Build, now int64) {
		v.State, v.AwardedMillis, v.StartedMillis = build.Running.String(), now, now
	})
	sealed, err := seal.Log(b.Terms.LogKey, b.ID, b.ID, 0, w.log)
	if err != nil {
		f.t.Error(err)
	}
	if !retry.Pause(ctx, w.took) {
		return false
	}
	f.show(b, func(v *gavelv1.Build, now int64) {
		v.State, v.CommittedMillis, b.log = build.Committed.String(), now, &gavelv1.LogChunk{Lease: b.ID[:], Data: sealed}
		d := f.Add(w.builder.Bytes())
		if f.set.Early {
			sum := d.Sum()
			v.EarlyManifest, v.EarlyManifestBytes = sum[:], uint64(d.Size)
			f.showAnnex(b, v, w)
		}
	})
	return true
}

// work is what the machines of a build come to.
type work struct {
	builder, honest *build.Manifest
	verdict         build.State
	checks          *gavelv1.RowChecks
	log             []byte
	annex           sideoutputs.Annex
	took, limit     time.Duration
}

// work runs the jobs of a build. Rules 8 and older compare only whole results, end a shift at its first slow row, and
// deliver a forged result against the validators. f.mu is held.
func (f *Farm) work(b *Build) work {
	w, newest := work{verdict: build.Agreed}, f.set.Rules.Has(build.RuleRowsCompared)
	var builder, honest []*build.Manifest
	checks := new(gavelv1.RowChecks)
	w.limit = time.Duration(b.Terms.TimeoutMillis) * time.Millisecond
	if f.set.Rate && b.Terms.Pool == pool {
		w.limit = time.Duration(RatePool.LimitMillis(&b.Terms)) * time.Millisecond
	}
	for i, name := range b.Jobs {
		j := f.jobs[name]
		said, right := f.runJob(j)
		row := action.RowLog{Took: j.Takes, Text: append(Printed(name), j.Lacks...)}
		limit := w.limit
		if b.Shift {
			limit = action.RowMillis * time.Millisecond
		}
		if left := w.limit - w.took; b.Shift && w.limit.Milliseconds() < b.Terms.TimeoutMillis && min(row.Took, limit) > left { // a rate pool stops it
			last := f.left(j, left, nil, b.Terms.LogKey)
			last.EndedShift = true
			w.annex.Runs = append(append(w.annex.Runs, last), make([]sideoutputs.Run, len(b.Jobs)-i-1)...)
			w.took, w.builder = w.limit, &build.Manifest{Status: build.StatusTimeout}
			w.honest = w.builder
			return w
		}
		var run sideoutputs.Run
		if row.Took > limit {
			row.Took, run.Files, said = limit, said.Outputs, &build.Manifest{Status: build.StatusTimeout}
			right = said
		} else if b.annexed && j.Test {
			run.Files, said = said.Outputs, &build.Manifest{Status: said.Status, ExitCode: said.ExitCode}
			right = said
		}
		if b.annexed {
			w.annex.Runs = append(w.annex.Runs, f.left(j, row.Took, run.Files, b.Terms.LogKey))
		}
		w.took, builder, honest = w.took+row.Took, append(builder, said), append(honest, right)
		checks.Rows = append(checks.Rows, &gavelv1.RowChecks_Row{Verdict: uint32(cmp.Or(j.Flaky, assurance.Reproduced)), Confirmations: 2})
		switch {
		case said != right && newest:
			w.verdict = build.Judged
		case said != right:
			w.verdict = build.EnvironmentDependent
		case j.Flaky != 0:
			w.verdict = build.NonDeterministic
			if b.Shift && newest {
				w.checks = checks
			}
		}
		w.log = row.Append(w.log, i)
		if !b.Shift {
			w.log = row.Text
		}
		if !b.Shift || said.Status.ResourceLimit() && !newest {
			w.builder, w.honest = said, right
			return w
		}
	}
	w.builder, w.honest = f.join(builder), f.join(honest)
	return w
}

func (f *Farm) join(rows []*build.Manifest) *build.Manifest {
	m, ends, err := action.Joined(rows)
	if err != nil {
		f.t.Error(err)
	}
	f.Add(ends)
	return m
}

// runJob returns the result that a job's builder claims, and the right one. f.mu is held.
func (f *Farm) runJob(j *Job) (said, right *build.Manifest) {
	result := func(content string) *build.Manifest {
		d := f.Add([]byte(content))
		return &build.Manifest{Status: build.StatusExited, ExitCode: j.Exit, Outputs: []build.Output{{Path: "out/" + j.Name, Type: build.OutputFile, Digest: d.Sum(), Size: uint64(d.Size)}}}
	}
	right = result(Right(j.Name))
	if j.Lacks != "" {
		right = (&build.Manifest{Status: build.StatusMissingOutput})
		if f.set.Rules.Has(build.RuleAnnex) && !j.Refused {
			right.Status = build.StatusExited
		}
	}
	j.runs++
	if j.Flaky != 0 || j.Clock {
		right = result(fmt.Sprint("run ", j.runs, " of ", j.Name))
	}
	if j.runs <= j.Forged {
		return result(Forged(j.Name)), right
	}
	return right, right
}
