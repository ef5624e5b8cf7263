package display

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kballard/go-shellquote"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/internal/base/pipefail"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// An Overview answers a developer's first questions about a build, for the web pages, the terminal and JSON. It gives
// two separate answers. The Outcome says whether the command worked. The Trust says how well other machines checked the
// result. A build is shown as passed only if every command is known to have succeeded.

// Outcome says whether a build's command succeeded. The colour in which a build is shown depends only on its Outcome.
type Outcome string

// These are the values of Outcome, which says whether a build's command succeeded.
const (
	Running Outcome = "running"
	Passed  Outcome = "passed"
	Failed  Outcome = "failed"
	// Cancelled is the outcome of an invocation that its user has interrupted. People also see it for a cancelled build.
	Cancelled Outcome = "cancelled"
	// Ended is the outcome if the reader may not read the blobs that distinguish Passed from Failed, such as the results of
	// a shift.
	Ended Outcome = "ended"
)

// Trust says how well a result was checked.
type Trust string

// These are the values of Trust. It is empty for a build that ended without a result, unless its workers' results
// differed.
const (
	NotCheckedYet   Trust = "not checked yet"
	NotChecked      Trust = "not checked"
	Reproduced      Trust = "reproduced"
	NotReproducible Trust = "not reproducible"
	ForgerCaught    Trust = "forger caught"
	WorkerOutvoted  Trust = "worker outvoted"
	Withdrawn       Trust = "withdrawn"
)

// Overview summarises one build, or one action of a shift, for display: its outcome, how well it was checked, its time
// and its cost.
type Overview struct {
	Outcome Outcome `json:"outcome"`
	// Why is a sentence about a failure.
	Why   string `json:"why,omitempty"`
	Trust Trust  `json:"trust,omitempty"`
	// ReproducedBy counts the machines besides the first that got the result.
	ReproducedBy int `json:"reproduced_by"`
	// WarmOnly is true if every machine that reproduced the result used a cache that earlier builds had written.
	WarmOnly bool `json:"warm_only,omitempty"`
	// Rejected lists the workers whose results were rejected. The field Trust says whether they were caught forging or
	// merely outvoted.
	Rejected []string `json:"rejected,omitempty"`

	// Name, Command and Commit describe the action, and are empty if the reader cannot read it. A shift has no command.
	// Name is meant for programs. Show Title to people.
	Name    string   `json:"name,omitempty"`
	Command []string `json:"command,omitempty"`
	Commit  string   `json:"commit,omitempty"`
	// Date is when the command began, by its worker's clock. It is zero without a result.
	Date time.Time `json:"date,omitzero"`
	// TotalMillis is the time from the submission to the delivery. It is 0 while the build runs.
	TotalMillis int64 `json:"total_millis"`
	// Cost is all that the requester paid, in micro-credits. It is nil in a private pool, and before the settlement.
	Cost *int64 `json:"cost,omitempty"`

	title       string // of the action, or of one action of a shift
	rows        int    // of a whole shift
	project     string // by the action's source, or else by a note
	notedCommit string // of the invocation that asked for the build
	notedEdits  string // the mark of a run whose files differ from that commit
	queued      bool
	cancelled   bool
}

// Shown returns the outcome for people. A queued build is "waiting" for them, and Running for programs. A cancelled
// build is Cancelled for them, and Failed for programs.
func (o *Overview) Shown() Outcome {
	switch {
	case o.queued && o.Outcome == Running:
		return "waiting"
	case o.cancelled:
		return Cancelled
	}
	return o.Outcome
}

// Badge returns the trust in words, such as "reproduced by 2".
func (o *Overview) Badge() string {
	badge := string(o.Trust)
	if o.Trust == Reproduced {
		badge += fmt.Sprint(" by ", o.ReproducedBy)
	}
	if o.WarmOnly && badge != "" {
		badge += ", only warm"
	}
	return badge
}

// maxLineRunes bounds a command in a list.
const maxLineRunes = 80

// Line returns the beginning of the command as one line. It may have control characters.
func (o *Overview) Line() string {
	line := []rune(strings.Join(strings.Fields(shellquote.Join(pipefail.WithoutLauncher(o.Command)...)), " "))
	if len(line) > maxLineRunes {
		return string(line[:maxLineRunes-1]) + "…"
	}
	return string(line)
}

// overviewOf returns the part of an Overview that follows from the farm's Build message alone. row selects an action of a
// shift, or is -1 for the whole build.
func overviewOf(b *gavelv1.Build, row int) *Overview {
	o := &Overview{Outcome: Running, Trust: NotCheckedYet, queued: b.State == build.Queued.String(), cancelled: b.Verdict == build.Cancelled.String()}
	if b.Verdict == "" {
		return o
	}
	o.TotalMillis = max(b.VerdictMillis, b.SettledMillis) - b.SubmittedMillis
	if b.BeganWallMillis > 0 && b.BeganWallMillis < maxWallMillis {
		o.Date = time.UnixMilli(b.BeganWallMillis).UTC()
	}
	if !b.House && b.State == build.Settled.String() {
		o.Cost = new(int64(Cost(b)))
	}
	o.setTrust(b, row)
	o.setOutcome(failureReason(b))
	return o
}

// maxWallMillis is about the year 9000 in Unix milliseconds. Later times are ignored, because a worker may report any
// time, and JSON cannot encode dates after 9999.
const maxWallMillis = 7030 * 365 * 24 * 3600 * 1000

// setOutcome sets the outcome to Failed with the reason why, or to Passed if why is empty.
func (o *Overview) setOutcome(why string) {
	o.Outcome, o.Why = Passed, why
	if why != "" {
		o.Outcome = Failed
	}
}

// Rejected returns the workers whose results were rejected, for a row of a shift, or for the whole build if row is -1.
// These are the workers that were convicted of forgery. If there are none, they are the workers that a majority
// outvoted, because a small pool has no panel that could convict them.
func Rejected(b *gavelv1.Build, row int) (how Trust, workers []string) {
	if row >= 0 && !slices.Contains(b.DifferingRows, uint32(row)) {
		return "", nil
	}
	var caught, outvoted []string
	for _, run := range b.Attempts {
		limited := run.Status == build.StatusTimeout.String() || run.Status == build.StatusOOM.String()
		switch {
		case run.Agreed || run.Round == build.RoundRecheck.String():
		case run.Slashed:
			caught = append(caught, run.Worker)
		case b.Verdict == build.Judged.String() && len(run.Result) > 0 && !bytes.Equal(run.Result, b.Result) && !limited:
			outvoted = append(outvoted, run.Worker)
		}
	}
	if len(caught) > 0 {
		return ForgerCaught, caught
	}
	if len(outvoted) > 0 {
		return WorkerOutvoted, outvoted
	}
	return "", nil
}

func (o *Overview) setTrust(b *gavelv1.Build, row int) {
	a := assurancepb.OfRow(b, row)
	o.ReproducedBy, o.WarmOnly = a.Confirmations, a.Warm
	if a.Withdrawn {
		o.Trust = Withdrawn
		return
	}
	switch o.Trust, o.Rejected = Rejected(b, row); {
	case o.Trust != "":
	case a.Verdict == assurance.NotReproducible, len(b.Dependences) > 0:
		o.Trust = NotReproducible
	case a.Verdict == assurance.Reproduced && a.Confirmations > 0:
		o.Trust = Reproduced
	case b.Status != "":
		o.Trust = NotChecked
	}
}

// failureReason returns why a build with a verdict has failed, or "" if it has not.
func failureReason(b *gavelv1.Build) string {
	switch {
	case len(b.WithdrawnBy) > 0:
		return "a challenge has refuted the result"
	case b.Status == buildsize.Stopped:
		return "the pool stopped the command, because it ran longer than expected"
	case assurancepb.Contradicted(b) != nil:
		return "more machines contradict the result than confirm it"
	case b.Verdict == build.Upheld.String():
		return ""
	}
	for s := build.Agreed; s < build.Settled; s++ {
		if s.Delivering() && s.String() == b.Verdict && b.Status != "" {
			return commandFailure(b.Status, b.ExitCode, b.Signal)
		}
	}
	if b.Reason == "" {
		return "the build ended as " + b.Verdict
	}
	return GaveUpReason(b)
}

// commandFailure returns a clause that describes how a command failed, or "" if it succeeded.
func commandFailure(status string, exitCode, signal uint32) string {
	switch status {
	case build.StatusExited.String():
		if exitCode == 0 {
			return ""
		}
		return fmt.Sprintf("the command exited with status %d", exitCode)
	case build.StatusSignaled.String():
		return fmt.Sprintf("the command was ended by signal %d", signal)
	case build.StatusTimeout.String():
		return "the command hit its time limit"
	case build.StatusOOM.String():
		return "the command ran out of memory"
	case build.StatusMissingOutput.String():
		return "the command did not make all its outputs"
	}
	return "the command ended as " + status
}

// Cost returns what a settled build took from its requester.
func Cost(b *gavelv1.Build) (sum escrow.Credits) {
	for _, t := range b.Transfers {
		if t.From == b.RequesterName {
			sum += escrow.Credits(t.Amount)
		}
		if t.To == b.RequesterName {
			sum -= escrow.Credits(t.Amount)
		}
	}
	return sum
}
