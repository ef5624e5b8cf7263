package client

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"io/fs"
	"slices"
	"syscall"
	"time"

	"github.com/opencontainers/go-digest"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/protocol/buildlog"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/protocol/resultdiff"
	"gavel/raftfsm/build"
)

// Bill is the itemised cost of a build in a pool that pays by time.
type Bill = display.Bill

// BillLine is the part of a Bill for one worker's run of the build.
type BillLine = display.BillLine

// BillItem is a part of a Bill that is not the pay for a run.
type BillItem = display.BillItem

// Report describes a build and its result. It is the JSON output of gavel submit and gavel status. Amounts are
// micro-credits. Builds of a private pool have no amounts.
type Report struct {
	Build   string `json:"build"`
	State   string `json:"state"`
	Verdict string `json:"verdict"` // the farm's word on whether the machines agree, also on a failure
	// Outcome decides the exit status; see [Report.Judge]. Conclusion is the kind of that outcome.
	Outcome    Outcome    `json:"outcome"`
	Conclusion Conclusion `json:"conclusion"`
	// Status says how the delivered result's command ended: exited, signaled, timeout, out-of-memory or
	// missing-output. Status is empty if there is no result, and "stopped" if the pool ended the command before
	// its timeout; see [Farm.Finish].
	Status string `json:"status"`
	Reason string `json:"reason"`
	Winner string `json:"winner"`
	// Undrawn says that the build's terms named Winner as the builder, so it was not drawn at random. Winner had already
	// run the build's actions, and had given the results to the client as direct (provisional) answers.
	Undrawn bool `json:"undrawn,omitempty"`
	// Price is the winner's bid, as in Bids, and Payment is what the winner was paid. Reference is the score of the bid that
	// sets the price. In a pool that pays by time, Price and Reference are for the declared size, and Bill explains Payment.
	Price      *int64   `json:"price,omitempty"`
	Payment    *int64   `json:"payment,omitempty"`
	Reference  *int64   `json:"reference,omitempty"`
	Auctioneer *string  `json:"auctioneer,omitempty"`
	Validators []Seat   `json:"validators"`
	Panel      []Seat   `json:"panel"`
	Outputs    []Output `json:"outputs"`
	// NotCompared lists the side outputs: the command's report files, and the files that it had written if it timed out.
	// These files come from a single machine, and no attestation covers them.
	NotCompared []Output `json:"not_compared,omitempty"`
	// Tests summarises the JUnit files in NotCompared. MissingReports lists the --report paths that the command did not write.
	Tests          *Tests   `json:"tests,omitempty"`
	MissingReports []string `json:"missing_reports,omitempty"`
	// TestWarning is set if the command succeeded, but its JUnit reports show no test that ran. Its first
	// sentence states the fact, and the others the likely cause. Only a failed test changes the exit status.
	TestWarning string `json:"test_warning,omitempty"`
	// Warm lists the workers that used warm directories (caches kept from earlier builds). WarmOnly says that no machine
	// built the delivered result without such directories.
	Warm     []string `json:"warm,omitempty"`
	WarmOnly bool     `json:"warm_only,omitempty"`
	// Narrowed is a warning that the validators were drawn from too few independent parties, so that the result fails a
	// strict check. Its text says how many parties there were. It is empty if there were enough, or if the result was not
	// reproduced.
	Narrowed string `json:"narrowed,omitempty"`
	// OneProcessor is advice for a command that ran long or hit its timeout, and had one processor only because its action
	// names no number. It is empty for every other build.
	OneProcessor string `json:"one_processor,omitempty"`
	// Poisoned lists the workers that got one result with their warm cache and another when they rebuilt without
	// it. These workers have deleted their warm cache. A non-deterministic build causes the same symptom.
	Poisoned []string `json:"poisoned,omitempty"`
	// Streams lists the non-empty stdout and stderr streams. Only builds from a Remote Execution client have them.
	Streams []Stream `json:"streams,omitempty"`
	// Expected lists the published digests (gavel submit --expect) that the outputs are compared with.
	Expected []Expected `json:"expected,omitempty"`
	ExitCode uint32     `json:"exit_code"`
	// Signal names the signal that ended the command. If the command is a shell, this may be the signal that ended
	// a program that the shell ran.
	Signal string `json:"signal,omitempty"`
	// MissingOutputs lists the declared outputs that a successful command did not make.
	MissingOutputs []string `json:"missing_outputs,omitempty"`
	// NotWritten lists the outputs and reports that could not be written to the local directory. Only gavel submit
	// --download and gavel download set it.
	NotWritten []Unwritten `json:"not_written,omitempty"`
	// Guessable says that the command produced no output bytes. A validator could then guess the result without
	// building, so its agreement proves little. For a shift, GuessableRows lists the rows that produced no bytes.
	Guessable     bool     `json:"guessable,omitempty"`
	GuessableRows []uint32 `json:"guessable_rows,omitempty"`
	// DeadLinks lists the symbolic links among the outputs whose target is not an output.
	DeadLinks []DeadLink `json:"dead_links,omitempty"`
	// LogError holds a failed command's error message and the log lines around it. It is set only if the log is longer
	// than LogEnd and the message is not among the last five lines. The message may also be in LogEnd.
	LogError []string `json:"log_error,omitempty"`
	// LogEnd has the last lines that a failed command printed.
	LogEnd       []string `json:"log_end,omitempty"`
	Attestations []string `json:"attestations"`
	// FailingRun is set if the results differ, some command has failed, and the farm has verified no success. LogError,
	// LogEnd and Tests then describe that run.
	FailingRun *FailingRun `json:"failing_run,omitempty"`
	// Summary is the path of the saved verification summary. It is empty until the build is in the transparency log.
	Summary string `json:"summary,omitempty"`
	// WithdrawnBy is the id of the challenge that later proved the result wrong, if there is one.
	WithdrawnBy string `json:"withdrawn_by,omitempty"`
	// Contradicted says that more machines contradict the builder's result than confirm it. The
	// result is not handed out, so the report has no outputs.
	Contradicted bool `json:"contradicted,omitempty"`
	// Waiting explains, in sentences, why a queued build has no builder yet.
	Waiting []string `json:"waiting,omitempty"`
	// Token is the id of the token with which a coordinator submitted the build, or empty if the requester signed it.
	Token string `json:"token,omitempty"`
	Pool  string `json:"pool"`
	Lane  string `json:"lane"`
	// Bids lists the revealed bids. It is set after the verdict.
	Bids []Bid `json:"bids,omitempty"`
	// Finish says when the winner finished. It is set after the verdict, and only if the requester pays for speed (Order.WorthPerMinute).
	Finish *Finish `json:"finish,omitempty"`
	// Priority is the most that the requester offered to pay for moving up in the queue. PriorityCharge is the amount charged.
	Priority       int64  `json:"priority,omitempty"`
	PriorityCharge int64  `json:"priority_charge,omitempty"`
	Epoch          uint64 `json:"epoch,omitempty"` // the build's epoch, if the pool is a batch pool
	Seal           uint64 `json:"seal,omitempty"`  // identifies the beacon signature that seeds the build's random draws
	Slot           uint64 `json:"slot,omitempty"`  // the build's lottery slot, if the pool is a lottery

	// ExpectedMillis is the run time that the requester declared. Bill is the cost of a settled build in a pool that pays by time.
	ExpectedMillis int64 `json:"expected_millis,omitempty"`
	Bill           *Bill `json:"bill,omitempty"`
	// Replaces lists the earlier tries of this request, oldest first, each with its own cost. Overview.Cost includes them.
	Replaces []*Report `json:"replaces,omitempty"`
	// Reused says that an earlier build's result answered the request. Joined says that the request waited for an equal
	// build that was under way. Overview.Cost is then 0, because another request pays. Only the report of a submission sets them.
	Reused bool `json:"cached,omitempty"`
	Joined bool `json:"joined,omitempty"`

	// Fined lists the workers that lost some stake but were not slashed. For example, if the build may be non-deterministic,
	// a worker whose result differs from the panel's choice is fined instead of slashed.
	Fined []Fine `json:"fined,omitempty"`
	// KindsLeftOut lists the machine kinds that could not work on the build, because too few independent parties have such machines.
	KindsLeftOut []string `json:"kinds_left_out,omitempty"`

	// Varied lists the dimensions (properties of the build environment) that validators were asked to vary. DependsOn lists
	// the dimensions that changed a validator's result, and is set after the verdict.
	Varied    []string     `json:"varied,omitempty"`
	DependsOn []Dependence `json:"depends_on,omitempty"`

	// Overview summarises the build's outcome and how well it was checked, as the farm's web pages do. [NewReport] leaves it nil.
	Overview *display.Overview `json:"overview,omitempty"`

	// Passes counts the invited workers that declined to bid in the last auction.
	Passes uint32 `json:"passes,omitempty"`
	// Ceiling is an upper limit on the winner's pay, which applied because few workers were free. It is set after the
	// verdict. In a pool that pays by time it limits the price of the declared size.
	Ceiling int64 `json:"ceiling,omitempty"`

	Command   []string `json:"-"` // the command line; set only if the build failed because a program was not found
	Slashed   []string `json:"-"`
	Lapsed    []Fine   `json:"-"` // the fines of workers that did not finish a run or open a bid
	Delivered bool     `json:"-"`
	Unsaved   bool     `json:"-"` // the attestations were not saved, because this user may not write to their directory
	Doing     string   `json:"-"` // what an unfinished build is doing now, and for how long

	MaxPrice    int64               `json:"-"` // the most that the builder could be paid
	Chance      uint32              `json:"-"` // if above 1, the builder is drawn among so many of the best bids
	AllFines    []display.Fine      `json:"-"` // Fined and Lapsed together, with their causes
	Commitments display.Commitments `json:"-"` // set after the verdict

	BuilderRate *display.BuilderRate `json:"-"` // set after the award, in a pool that pays by time

	flaky      bool // the command succeeded in one run and failed in another
	onlyCopied bool // every worker that agreed with the builder had only the result's digest
	hasFiles   bool // the result or its side outputs have a file or a link
}

// Fine is an amount of stake that a worker lost.
type Fine struct {
	Worker string `json:"worker"`
	Amount int64  `json:"amount"` // micro-credits
	// LackedBytes says that the worker had the delivered result's digest, but not its files.
	LackedBytes bool `json:"lacked_bytes,omitempty"`
}

// fines returns the total that each worker of a build had to pay to the treasury or for other workers' runs. It omits
// slashed workers, and the fines that Report.Lapsed lists.
func fines(b *gavelv1.Build) (out []Fine) {
	for _, a := range b.Attempts {
		if slices.Contains(b.Slashed, a.Worker) || slices.ContainsFunc(out, func(f Fine) bool { return f.Worker == a.Worker }) {
			continue
		}
		f := Fine{Worker: a.Worker, LackedBytes: a.LackedBytes}
		for _, t := range b.Transfers {
			switch t.Purpose {
			case "auctioneer", "validator", "recheck", "panel", "upload", "fine":
				if t.From == a.Worker {
					f.Amount += t.Amount
				}
			}
		}
		if f.Amount > 0 {
			out = append(out, f)
		}
	}
	return out
}

// Bid is a worker's revealed bid. Price, Rate and Score are in micro-credits.
type Bid struct {
	Worker string `json:"worker"`
	// Price is for the whole build, in a spot pool that pays by time for the declared size, and in a rate pool for a core-second.
	Price int64 `json:"price"`
	// Rate is the bid as the price of a core-second. It is set if the pool pays by time and Price is above 0.
	Rate         int64 `json:"rate,omitempty"`
	FinishMillis int64 `json:"finish_millis"`
	Finished     bool  `json:"finished,omitempty"` // the bid offers a result that the worker already has
	Defaulted    bool  `json:"defaulted,omitempty"`
	// Score is the value to the requester of a result at the bid's finish time, minus Price. It is nil unless the requester
	// pays for speed.
	Score *int64 `json:"score,omitempty"`
	// Skipped says that the bid was passed over when the build was awarded. Either its worker had no free slot or too
	// little stake, or Price is above Report.Ceiling.
	Skipped bool `json:"skipped,omitempty"`
}

// Seat describes one drawn worker of a build: a validator, or a member of a panel that decides a dispute.
type Seat struct {
	Worker   string        `json:"worker"`
	Operator string        `json:"operator"`
	Digest   digest.Digest `json:"digest"` // digest of the worker's result; empty if the worker revealed no result
	Agreed   bool          `json:"agreed"` // the worker's result equals the delivered one
	// LackedBytes says that the worker had the delivered result's digest, but not the files. Such a worker does
	// not count as agreeing.
	LackedBytes bool `json:"lacked_bytes,omitempty"`
	// Kind is the worker's machine kind, a label that the admin gives to similar machines. KindPanel says that the worker
	// was drawn for a panel of machines of that kind only. Such a panel is drawn when one machine of the kind got a
	// differing result.
	Kind      string `json:"kind,omitempty"`
	KindPanel bool   `json:"kind_panel,omitempty"`
	// Finding is the outcome ("same", "depends", …) of the worker's extra builds in a varied environment. Tried lists the
	// properties of the environment that the worker varied. DependsOn lists those that changed the result when varied alone.
	Finding   string   `json:"finding,omitempty"`
	Tried     []string `json:"tried,omitempty"`
	DependsOn []string `json:"depends_on,omitempty"`
}

// Output is one file of the delivered result.
type Output struct {
	Path   string        `json:"path"`
	Digest digest.Digest `json:"digest"`
	Size   uint64        `json:"size"`
	// ExpectedMatch says whether the file has the digest that was given with --expect. It is nil if none was given for this file.
	ExpectedMatch *bool `json:"expected_match,omitempty"`
}

// NewReport makes a report from the farm's record of a build. It fetches nothing, so the report lists no outputs; see Gather.
func NewReport(b *gavelv1.Build) *Report {
	r := &Report{
		Build: hex.EncodeToString(b.Id), State: b.State, Verdict: b.Verdict, Reason: display.GaveUpReason(b), Status: b.Status, Winner: b.Winner,
		Undrawn:    len(b.Attempts) > 0 && b.Attempts[0].Undrawn && b.Attempts[0].Worker == b.Winner,
		Validators: Seats(b, build.RoundFirst), Panel: Seats(b, build.RoundPanel), Outputs: []Output{}, ExitCode: exitCode(b), Signal: endingSignal(b),
		Attestations: []string{}, Slashed: b.Slashed, Delivered: b.Delivered, Pool: b.Pool, Lane: b.Lane, Token: hex.EncodeToString(b.Order),
		Priority: b.Priority, PriorityCharge: b.PriorityCharge, Epoch: b.Epoch, Seal: b.Seal, Slot: b.Slot,
		Varied: b.Vary, DependsOn: dependences(b), WithdrawnBy: hex.EncodeToString(b.WithdrawnBy), Fined: fines(b), KindsLeftOut: b.KindsLeftOut, Finish: finishOf(b),
		Passes: b.Passes, Ceiling: b.Ceiling, MaxPrice: b.MaximumPrice, Chance: b.GetScoring().GetChance(), Commitments: display.CommitmentsOf(b),
	}
	for _, t := range b.Transfers {
		if t.Purpose == "silence" || t.Purpose == "default" || t.Purpose == "forfeit" {
			r.Lapsed = append(r.Lapsed, Fine{Worker: t.From, Amount: t.Amount})
		}
	}
	r.AllFines = display.Fines(b)
	for _, x := range b.Opened {
		r.Bids = append(r.Bids, Bid{
			Worker: x.Worker, Price: x.Price, Rate: int64(display.BidRate(b, x.Price)), FinishMillis: x.FinishMillis,
			Finished: len(x.Result) > 0, Defaulted: x.Defaulted, Score: x.Score, Skipped: x.Skipped,
		})
	}
	slices.SortStableFunc(r.Bids, func(a, b Bid) int { return cmp.Compare(a.Price, b.Price) })
	if r.Verdict == build.TooFew.String() {
		r.Verdict = build.Unverified.String()
	}
	if err := assurancepb.Contradicted(b); err != nil {
		r.Contradicted, r.Delivered, r.Reason = true, false, words.Sentences(r.Reason, err.Error()+". The farm does not hand out this result")
	}
	r.ExpectedMillis, r.Bill = b.Size.GetMillis(), display.NewBill(b)
	r.BuilderRate = display.BuilderRateOf(b)
	if r.Stopped() {
		r.Contradicted, r.Delivered, r.Reason = false, false, stopReason(b)
	}
	r.flaky = len(buildlog.Failing(b)) > 0 && slices.ContainsFunc(buildlog.RunsOf(b), func(run buildlog.Run) bool { return !run.Failed() })
	r.onlyCopied = b.Verdict != build.Unsampled.String() && assurancepb.Of(b).Verdict == assurance.Unsampled
	if r.onlyCopied {
		r.Reason = words.Sentences(r.Reason, "No other machine rebuilt the result: the other workers had only its digest, not its files")
	}
	r.noteWarm(b)
	if a := assurancepb.Of(b); a.Verdict == assurance.Reproduced && a.Narrowed() {
		r.Narrowed = a.Draw.Describe()
	}
	if !b.House {
		r.Price, r.Payment, r.Reference, r.Auctioneer = &b.Price, &b.Payment, &b.Reference, &b.Auctioneer
	}
	r.SetOutcome(r.Judge())
	return r
}

// Seats lists the validators or panel members of one round, in seat order, without the builder. If a worker was
// replaced, its seat shows the last replacement.
func Seats(b *gavelv1.Build, round build.Round) []Seat {
	bySeat := make(map[uint32]Seat)
	var order []uint32
	for _, a := range b.Attempts {
		if a.Round != round.String() || a.Seat == 0 {
			continue
		}
		if _, known := bySeat[a.Seat]; !known {
			order = append(order, a.Seat)
		}
		s := Seat{Worker: a.Worker, Operator: a.Operator, Agreed: a.Agreed, LackedBytes: a.LackedBytes, Finding: a.Finding, Tried: a.Tried, DependsOn: a.Broke, Kind: a.Kind, KindPanel: a.KindPanel}
		if len(a.Result) > 0 {
			s.Digest = SHA256(a.Result)
		}
		bySeat[a.Seat] = s
	}
	slices.Sort(order)
	out := make([]Seat, 0, len(order))
	for _, seat := range order {
		out = append(out, bySeat[seat])
	}
	return out
}

func SHA256(sum []byte) digest.Digest {
	return digest.NewDigestFromBytes(digest.SHA256, sum)
}

// Gather creates the report of a settled build. It fetches the output list, saves the attestations, and explains
// why results differ. It waits up to `wait` for attestations and results that are not available yet.
func Gather(ctx context.Context, f *Farm, b *gavelv1.Build, wait time.Duration) (*Report, error) {
	store, err := f.blobs()
	if err != nil {
		return nil, err
	}
	me, err := f.self.accountFor(ctx, b)
	if err != nil {
		return nil, err
	}
	onlyWorker := !me.owns(b) && (f.atWorker || me.worksOn(b)) // such a caller may not read outputs or attestations
	r, err := f.readResult(ctx, store, b, !onlyWorker)
	if err != nil || onlyWorker {
		return r, err
	}
	disputed := len(buildlog.Failing(b)) > 0 && !r.Stopped()
	if (r.Failed() || r.hasFailedTest()) && !disputed {
		r.explainLog(ctx, f, b, b.Status)
	}
	timeout, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	difference := resultdiff.Explain(timeout, store, b)
	if disputed {
		r.explainFailingRun(ctx, timeout, f, b, len(storedAction(ctx, store, b).NotCompared()) > 0)
	}
	if r.Failed() {
		r.Reason = words.Sentences(r.Reason, r.jvmAdvice(ctx, store, b))
		r.Reason = words.Sentences(r.Reason, emptySubmodules(ctx, store, b))
	}
	if difference != "" && !r.Stopped() {
		r.Reason = words.Sentences(r.Reason, difference)
	}
	if buildsize.DiffersByMachine(b) {
		r.Reason = words.Sentences(r.Reason, processorAdvice(b, storedAction(ctx, store, b)))
	}
	if slowUnderDefaultCPUs(b) {
		r.OneProcessor = oneProcessorAdvice(storedAction(ctx, store, b))
	}
	if disputed { // a missing log must not use up the time for the attestations
		timeout, cancel = context.WithTimeout(ctx, wait)
		defer cancel()
	}
	saved, err := saveAttestations(ctx, timeout, f, b)
	if notWritable(err) {
		saved, r.Unsaved = &savedEvidence{bundles: []string{}}, true
	} else if err != nil {
		return nil, err
	}
	saved.warn(f)
	r.Attestations, r.Summary = saved.bundles, saved.summary
	return r, nil
}

// notWritable reports whether an error means that this user cannot write to a directory. The directory may belong to
// another user, be read-only, or not be a directory, as with the home directory /dev/null.
func notWritable(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.ENOTDIR)
}

// Tell adds explanations to r.Reason: how the command failed, advice if nobody bid, and which settings of the
// environment changed the result. It also compares the outputs with the digests that were given with --expect.
func (r *Report) Tell(b *gavelv1.Build) {
	r.compareExpected(b.Expected)
	if r.Stopped() {
		return
	}
	r.explainEnd(b)
	r.explainLabel(b)
	r.Reason = words.Sentences(r.Reason, noBidAdvice(b))
	r.explainVaried()
}

// exitCode returns the command's exit status. If the command was killed, exitCode returns the status that a shell
// or timeout(1) would report, so that the build does not look successful.
func exitCode(b *gavelv1.Build) uint32 {
	switch b.Status {
	case build.StatusTimeout.String():
		return 124
	case build.StatusOOM.String(), buildsize.Stopped:
		return 137
	case build.StatusSignaled.String():
		return 128 + b.Signal
	}
	return b.ExitCode
}

// explainLabel prefixes r.Reason with "unverified" if the verdict is "unsampled". The word "unsampled" alone does not
// tell a user that nobody rebuilt the result.
func (r *Report) explainLabel(b *gavelv1.Build) {
	switch {
	case r.Verdict != build.Unsampled.String():
	case b.Once:
		r.Reason = "unverified: " + r.Reason
	default:
		r.Reason = "unverified (sampled pool): " + r.Reason
	}
}
