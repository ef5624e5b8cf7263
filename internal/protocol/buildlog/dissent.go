package buildlog

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// This file names the logs and reports that the farm keeps if the runs of a build have different results. It also
// chooses the run that explains a red build (docs/spec/PROTOCOL.md, section 11). Only one worker vouches for a log or a
// report, so neither changes a verdict or an exit status.

// Run is one run of a build whose worker has revealed a result.
type Run struct {
	Worker string `json:"worker"`
	// SecondTry says that the worker ran the build again, because the first results differed.
	SecondTry bool   `json:"second_try,omitempty"`
	Status    string `json:"status"`
	ExitCode  uint32 `json:"exit_code"`

	Result  []byte `json:"-"`
	Builder bool   `json:"-"` // the builder's first run, whose log is sent while the command runs
	// Log is the id of the run's log. It is zero if the farm has not asked for that log.
	Log build.ID `json:"-"`
}

// Name returns the run's name in a sentence.
func (r Run) Name() string {
	if r.SecondTry {
		return r.Worker + " (second try)"
	}
	return r.Worker
}

// Key returns the word by which a user selects the run.
func (r Run) Key() string {
	if r.SecondTry {
		return r.Worker + "/2"
	}
	return r.Worker
}

// Failed reports whether the run's command has failed.
func (r Run) Failed() bool { return r.Status != build.StatusExited.String() || r.ExitCode != 0 }

// End returns a clause that says how the run's command has ended.
func (r Run) End() string {
	switch r.Status {
	case build.StatusExited.String():
		return fmt.Sprintf("the command exited with status %d", r.ExitCode)
	case build.StatusTimeout.String():
		return "the command hit its timeout"
	case build.StatusOOM.String():
		return "the command ran out of memory"
	case build.StatusMissingOutput.String():
		return "the command did not make an output"
	}
	return "the command was killed"
}

// Runs is a list of a build's runs, in the order in which the farm assigned them.
type Runs []Run

// RunsOf returns the runs of a build. It returns none before the verdict.
func RunsOf(b *gavelv1.Build) (runs Runs) {
	for _, a := range b.GetAttempts() {
		if len(a.Result) == 0 {
			continue
		}
		r := Run{Worker: a.Worker, Status: a.Status, ExitCode: a.ExitCode, Result: a.Result}
		r.SecondTry = a.Round == build.RoundRecheck.String()
		r.Builder = a.Round == build.RoundFirst.String() && a.Seat == 0
		if len(a.Log) == len(r.Log) {
			r.Log = build.ID(a.Log)
		}
		runs = append(runs, r)
	}
	return runs
}

func (runs Runs) where(fits func(Run) bool) Runs {
	return slices.DeleteFunc(slices.Clone(runs), func(r Run) bool { return !fits(r) })
}

// With returns the runs that have a result.
func (runs Runs) With(result []byte) Runs {
	return runs.where(func(r Run) bool { return bytes.Equal(r.Result, result) })
}

// Differ reports whether the runs have more than one result.
func (runs Runs) Differ() bool { return len(runs) > 0 && len(runs.With(runs[0].Result)) < len(runs) }

// Asked returns the runs whose log and reports the farm has asked for.
func (runs Runs) Asked() Runs { return runs.where(func(r Run) bool { return r.Log != build.ID{} }) }

// Logged returns the runs of which the farm may have a log.
func (runs Runs) Logged() Runs {
	return runs.where(func(r Run) bool { return r.Builder || r.Log != build.ID{} })
}

// Others returns one run with a log for each result, except the result of the run `shown`.
func (runs Runs) Others(shown Run) (others Runs) {
	for _, r := range runs.Logged() {
		if !bytes.Equal(r.Result, shown.Result) && len(others.With(r.Result)) == 0 {
			others = append(others, r)
		}
	}
	return others
}

// Find returns the run that a Key names.
func (runs Runs) Find(key string) (Run, bool) {
	at := slices.IndexFunc(runs, func(r Run) bool { return r.Key() == key })
	if at < 0 {
		return Run{}, false
	}
	return runs[at], true
}

// Builder returns the builder's first run.
func (runs Runs) Builder() (Run, bool) {
	at := slices.IndexFunc(runs, func(r Run) bool { return r.Builder })
	if at < 0 {
		return Run{}, false
	}
	return runs[at], true
}

// Failing returns the runs that have the failed result which explains a red build. That is the delivered result if it
// has failed, and otherwise the first failed one. Failing returns none if all results are equal, if no command has
// failed, or if the farm has verified a success.
func Failing(b *gavelv1.Build) Runs {
	runs := RunsOf(b)
	failed := runs.where(Run.Failed)
	if !runs.Differ() || len(failed) == 0 || b.Contest != nil {
		return nil
	}
	if delivered := failed.With(b.Result); len(delivered) > 0 {
		return delivered
	}
	if b.Verdict == build.Judged.String() && len(b.Result) > 0 {
		return nil
	}
	return failed.With(failed[0].Result)
}

// Contrast returns the runs with which a failed run is compared. They share another result, which is a success if the
// build has one.
func Contrast(b *gavelv1.Build, failed Run) Runs {
	others := RunsOf(b).where(func(r Run) bool { return !bytes.Equal(r.Result, failed.Result) })
	if len(others) == 0 {
		return nil
	}
	at := slices.IndexFunc(others, func(r Run) bool { return !r.Failed() })
	return others.With(others[max(at, 0)].Result)
}

// Missing returns a sentence that says that the farm lacks the log of a run.
func Missing(r Run) string {
	if r.Log == (build.ID{}) {
		return fmt.Sprintf("the log of %s is missing: the farm has not asked for it. A coordinator of an older release keeps only the builder's log", r.Name())
	}
	return fmt.Sprintf("the log of %s is missing: it has not arrived yet, or was removed. A worker of an older release sends only a builder's log", r.Name())
}

// Senders returns the attempts whose workers may send a log and reports after the verdict. It takes up to
// sendersPerResult workers for each result, and at most maxSenders in all. The delivered result and the failed results
// come first. The list never changes after the verdict, so all coordinators accept the same logs.
//
// A shift has no senders, because its side outputs have each action's text. A challenge has none, because the
// challenger must not read what another account's command prints.
func Senders(b *build.Build) []*build.Attempt {
	if b.Verdict == 0 || b.Verdict == build.Agreed || b.Verdict == build.Cancelled || b.Contest != nil {
		return nil
	}
	var senders []*build.Attempt
	chosen := map[build.Summary][]build.ID{} // the workers, by result
	rank := map[*build.Attempt]int{}
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if a.State != build.AttemptOpened {
			continue
		}
		if len(a.Opening.Rows) > 0 {
			return nil
		}
		if earlier := chosen[a.Opening.Summary]; len(earlier) < sendersPerResult && !slices.Contains(earlier, a.Worker) {
			senders = append(senders, a)
			rank[a] = rankOf(b, a, len(earlier))
			chosen[a.Opening.Summary] = append(earlier, a.Worker)
		}
	}
	if len(chosen) < 2 {
		return nil
	}
	slices.SortStableFunc(senders, func(x, y *build.Attempt) int { return cmp.Compare(rank[x], rank[y]) })
	return senders[:min(len(senders), maxSenders)]
}

// rankOf orders the senders of a build. earlier is the number of earlier senders with the same result.
func rankOf(b *build.Build, a *build.Attempt, earlier int) int {
	s := &a.Opening.Summary
	switch {
	case earlier > 0:
		return 3
	case b.Has(a):
		return 0
	case s.Status != build.StatusExited || s.ExitCode != 0:
		return 1
	}
	return 2
}
