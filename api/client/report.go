package client

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/opencontainers/go-digest"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/assurance"
	"gavel/internal/assured"
	"gavel/internal/overview"
	"gavel/internal/sizing"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Report is what submit and status print as JSON. Amounts are micro-credits. Builds of a
// private pool have none.
type Report struct {
	Build   string `json:"build"`
	State   string `json:"state"`
	Verdict string `json:"verdict"`
	// Status is how the delivered result's command ended: exited, signaled,
	// timeout, out-of-memory or missing-output; empty without a result. It is stopped if a rate pool ended the
	// command before its timeout: see [Farm.Finish].
	Status string `json:"status"`
	Reason string `json:"reason"`
	Winner string `json:"winner"`
	// Undrawn says that no draw chose Winner: the terms named it, because it had given direct answers.
	Undrawn    bool     `json:"undrawn,omitempty"`
	Price      *int64   `json:"price,omitempty"`
	Payment    *int64   `json:"payment,omitempty"`
	Reference  *int64   `json:"reference,omitempty"`
	Auctioneer *string  `json:"auctioneer,omitempty"`
	Validators []Seat   `json:"validators"`
	Panel      []Seat   `json:"panel"`
	Outputs    []Output `json:"outputs"`
	// NotCompared are the reports, and what a command left at its time limit. One machine made them, and no
	// attestation covers them.
	NotCompared []Output `json:"not_compared,omitempty"`
	// Tests is what the JUnit reports among them say. MissingReports are declared reports that the command did not make.
	Tests          *Tests   `json:"tests,omitempty"`
	MissingReports []string `json:"missing_reports,omitempty"`
	// Warm are the workers that had warm directories. WarmOnly says that no other has the delivered result.
	Warm     []string `json:"warm,omitempty"`
	WarmOnly bool     `json:"warm_only,omitempty"`
	// Poisoned are warm workers that got another result when they built again cold, and have removed their cache.
	// A build that is not deterministic looks the same.
	Poisoned []string `json:"poisoned,omitempty"`
	// Streams are what the commands of a Remote Execution client printed, without those that are empty.
	Streams []Stream `json:"streams,omitempty"`
	// Expected are the digests that submit --expect named.
	Expected []Expected `json:"expected,omitempty"`
	ExitCode uint32     `json:"exit_code"`
	// Signal names the signal that ended the command, or one that it ran in a shell.
	Signal string `json:"signal,omitempty"`
	// MissingOutputs are declared outputs that the command, which succeeded, did not make.
	MissingOutputs []string `json:"missing_outputs,omitempty"`
	// Guessable says that the command left no output with any bytes, so that rebuilds prove little. Of a shift,
	// GuessableRows are the rows that left none.
	Guessable     bool     `json:"guessable,omitempty"`
	GuessableRows []uint32 `json:"guessable_rows,omitempty"`
	// DeadLinks are outputs that are links to a path that is not an output.
	DeadLinks []DeadLink `json:"dead_links,omitempty"`
	// LogEnd has the last lines that a failed command printed.
	LogEnd       []string `json:"log_end,omitempty"`
	Attestations []string `json:"attestations"`
	// Summary is the cluster's own statement on the build, once the log has it.
	Summary string `json:"summary,omitempty"`
	// WithdrawnBy is the challenge that refuted the result later. It is empty if the result
	// stands.
	WithdrawnBy string `json:"withdrawn_by,omitempty"`
	// Contradicted says that more machines contradict the builder's result than confirm it. It is not
	// handed out, so the report has no outputs.
	Contradicted bool `json:"contradicted,omitempty"`
	// Waiting are sentences that say why a queued build has no builder yet.
	Waiting []string `json:"waiting,omitempty"`
	// Token is the id of the token for which a coordinator submitted the build. It is empty if the
	// requester signed the build.
	Token string `json:"token,omitempty"`
	Pool  string `json:"pool"`
	Lane  string `json:"lane"`
	// Bids are the opened bids, after the verdict.
	Bids []Bid `json:"bids,omitempty"`
	// Finish is set after the verdict if the requester pays for speed.
	Finish *Finish `json:"finish,omitempty"`
	// Priority is the most that was offered to move up in the queue, and PriorityCharge is
	// what it cost.
	Priority       int64  `json:"priority,omitempty"`
	PriorityCharge int64  `json:"priority_charge,omitempty"`
	Epoch          uint64 `json:"epoch,omitempty"` // of a batch pool
	Seal           uint64 `json:"seal,omitempty"`  // the draw signature from which its draws follow
	Slot           uint64 `json:"slot,omitempty"`  // of a lottery

	// ExpectedMillis is the time that the terms declare, and Bill what a settled build of a rate pool has cost.
	ExpectedMillis int64 `json:"expected_millis,omitempty"`
	Bill           *Bill `json:"bill,omitempty"`
	// Replaces are the stopped builds of the same submission, oldest first. They were paid too.
	Replaces []*Report `json:"replaces,omitempty"`

	// Fined are workers whose result differed from the one that a panel chose, in a build that
	// may depend on chance.
	Fined []Fine `json:"fined,omitempty"`
	// KindsLeftOut are kinds of machines that took no part, because they have too few domains.
	KindsLeftOut []string `json:"kinds_left_out,omitempty"`

	// Varied is what validators were asked to vary. DependsOn is what of it changed the result
	// for some of them; it is set after the verdict.
	Varied    []string     `json:"varied,omitempty"`
	DependsOn []Dependence `json:"depends_on,omitempty"`

	// Overview has the outcome and the trust, as the window shows them. [NewReport] leaves it out.
	Overview *overview.Overview `json:"overview,omitempty"`

	Command   []string `json:"-"` // of a build that ended because something was not found
	Slashed   []string `json:"-"`
	Delivered bool     `json:"-"`
	Unsaved   bool     `json:"-"` // the attestations: this user may not write to their directory
	Reused    bool     `json:"-"` // an earlier build answered the submission; gavel submit sets it
	Doing     string   `json:"-"` // what happens to a build that is not over, and for how long
}

// Fine is a part of its stake that a worker lost.
type Fine struct {
	Worker string `json:"worker"`
	Amount int64  `json:"amount"` // micro-credits
	// LackedBytes says that it had the delivered result's digest, and not its files.
	LackedBytes bool `json:"lacked_bytes,omitempty"`
}

// fines returns what workers of a build paid for the others' work and to the treasury. It
// leaves out workers that were slashed. Silent workers and defaulters pay under other
// purposes.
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

// Bid is an opened bid, in micro-credits and milliseconds.
type Bid struct {
	Worker       string `json:"worker"`
	Price        int64  `json:"price"`
	FinishMillis int64  `json:"finish_millis"`
	Finished     bool   `json:"finished,omitempty"` // commits to a finished result
	Defaulted    bool   `json:"defaulted,omitempty"`
	// Score is what its finish is worth, less its price. It is set if the requester pays for speed.
	Score *int64 `json:"score,omitempty"`
}

// Seat is a validator or a member of a panel.
type Seat struct {
	Worker   string        `json:"worker"`
	Operator string        `json:"operator"`
	Digest   digest.Digest `json:"digest"` // of its result; empty if it opened none
	Agreed   bool          `json:"agreed"` // with the delivered result
	// LackedBytes says that it had the delivered result's digest and not its files. It has not agreed then.
	LackedBytes bool `json:"lacked_bytes,omitempty"`
	// Kind is its kind of machine. KindPanel says that it was asked because a machine of that
	// kind had an odd result.
	Kind      string `json:"kind,omitempty"`
	KindPanel bool   `json:"kind_panel,omitempty"`
	// Finding is the result of its varied builds ("same", "depends", …). Tried is what it
	// varied, and DependsOn is what changes its result on its own.
	Finding   string   `json:"finding,omitempty"`
	Tried     []string `json:"tried,omitempty"`
	DependsOn []string `json:"depends_on,omitempty"`
}

// Output is one file of the delivered result.
type Output struct {
	Path   string        `json:"path"`
	Digest digest.Digest `json:"digest"`
	Size   uint64        `json:"size"`
	// ExpectedMatch says whether the file has the published digest. It is absent if there is
	// none.
	ExpectedMatch *bool `json:"expected_match,omitempty"`
}

// NewReport makes a report from the farm's view of a build.
func NewReport(b *gavelv1.Build) *Report {
	r := &Report{
		Build: hex.EncodeToString(b.Id), State: b.State, Verdict: b.Verdict, Reason: b.Reason, Status: b.Status, Winner: b.Winner,
		Undrawn:    len(b.Attempts) > 0 && b.Attempts[0].Undrawn && b.Attempts[0].Worker == b.Winner,
		Validators: Seats(b, build.RoundFirst), Panel: Seats(b, build.RoundPanel), Outputs: []Output{}, ExitCode: exitCode(b), Signal: endedBy(b),
		Attestations: []string{}, Slashed: b.Slashed, Delivered: b.Delivered, Pool: b.Pool, Lane: b.Lane, Token: hex.EncodeToString(b.Order),
		Priority: b.Priority, PriorityCharge: b.PriorityCharge, Epoch: b.Epoch, Seal: b.Seal, Slot: b.Slot,
		Varied: b.Vary, DependsOn: dependences(b), WithdrawnBy: hex.EncodeToString(b.WithdrawnBy), Fined: fines(b), KindsLeftOut: b.KindsLeftOut, Finish: finishOf(b),
	}
	for _, x := range b.Opened {
		r.Bids = append(r.Bids, Bid{Worker: x.Worker, Price: x.Price, FinishMillis: x.FinishMillis, Finished: len(x.Result) > 0, Defaulted: x.Defaulted, Score: x.Score})
	}
	slices.SortStableFunc(r.Bids, func(a, b Bid) int { return cmp.Compare(a.Price, b.Price) })
	if r.Verdict == build.TooFew.String() {
		r.Verdict = build.Unverified.String()
	}
	if err := assured.Contradicted(b); err != nil {
		r.Contradicted, r.Delivered, r.Reason = true, false, sentences(r.Reason, err.Error()+". It is not handed out")
	}
	if r.ExpectedMillis, r.Bill = b.Size.GetMillis(), NewBill(b); r.Stopped() {
		r.Contradicted, r.Delivered, r.Reason = false, false, stopReason(b)
	}
	if b.Verdict != build.Unsampled.String() && assured.Of(b).Verdict == assurance.Unsampled {
		r.Reason = sentences(r.Reason, "No other machine built it again: the others had only its digest")
	}
	if r.noteWarm(b); !b.House {
		r.Price, r.Payment, r.Reference, r.Auctioneer = &b.Price, &b.Payment, &b.Reference, &b.Auctioneer
	}
	return r
}

// Seats lists the seats of a round, without the builder's. If a worker was replaced, it lists
// the last one in the seat.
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

// Gather adds to a settled build's report what is in the store: outputs, attestations, and why
// results differ.
func Gather(ctx context.Context, f *Farm, b *gavelv1.Build, wait time.Duration) (*Report, error) {
	r := NewReport(b)
	store, err := f.blobs()
	if err != nil {
		return nil, err
	}
	r.Overview = f.overviewOf(ctx, b)
	var delivered *build.Manifest
	if r.Delivered {
		if delivered, err = readManifest(ctx, store, b.Manifest, b.ManifestBytes); err != nil {
			return nil, f.hidden(b, err)
		}
		streams, files, err := readAnnex(ctx, store, b)
		if err != nil {
			return nil, f.hidden(b, err)
		}
		r.Outputs, r.NotCompared, r.Streams = append(r.Outputs, regular(delivered.Outputs)...), regular(files), streams
		if len(b.Annex) > 0 {
			r.Tests, r.MissingReports = readTests(ctx, store, files), undelivered(storedAction(ctx, store, b).NotCompared(), &build.Manifest{Outputs: files})
		}
		r.MissingOutputs = missingOutputs(ctx, store, b, delivered)
		r.Command = commandNotFound(ctx, store, b)
		r.DeadLinks = DeadLinks(delivered)
		if err := r.noteGuessable(ctx, store, delivered); err != nil {
			return nil, f.hidden(b, err)
		}
	}
	if r.Tell(b); r.Failed() {
		r.Reason = sentences(r.Reason, r.explainLog(ctx, f, store, b))
	}
	patience, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	if text := explain(patience, store, b); text != "" && !r.Stopped() {
		r.Reason = sentences(r.Reason, text)
	}
	saved, err := saveAttestations(ctx, patience, f, b)
	if notWritable(err) {
		saved, r.Unsaved = &savedEvidence{bundles: []string{}}, true
	} else if err != nil {
		return nil, err
	}
	r.Attestations, r.Summary = saved.bundles, saved.summary
	return r, nil
}

// notWritable reports whether an error says that this user has no directory there: it is another
// user's, cannot be written to, or is none, such as below a home directory /dev/null.
func notWritable(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.ENOTDIR)
}

// Tell adds to the reason how the command failed, what to do if nobody bid, and on what the
// result depends. It also compares the outputs with the published digests.
func (r *Report) Tell(b *gavelv1.Build) {
	if r.expect(b.Expected); r.Stopped() {
		return
	}
	r.explainEnd(b)
	r.explainLabel(b)
	r.Reason = sentences(r.Reason, noBidAdvice(b))
	r.explainVaried()
}

// exitCode returns the command's exit status. If the command did not exit by itself, it
// returns what a shell or timeout(1) would return, so that it does not look like success.
func exitCode(b *gavelv1.Build) uint32 {
	switch b.Status {
	case build.StatusTimeout.String():
		return 124
	case build.StatusOOM.String(), sizing.Stopped:
		return 137
	case build.StatusSignaled.String():
		return 128 + b.Signal
	}
	return b.ExitCode
}

// explainLabel adds that nobody built the result again, which the verdict does not say.
func (r *Report) explainLabel(b *gavelv1.Build) {
	switch {
	case r.Verdict != build.Unsampled.String():
	case b.Once:
		r.Reason = "unverified: " + r.Reason
	default:
		r.Reason = "unverified (sampled pool): " + r.Reason
	}
}

// sentences joins two sentences.
func sentences(a, b string) string {
	a, b = strings.TrimRight(a, ". "), strings.TrimRight(b, ". ")
	if a == "" || b == "" {
		return a + b
	}
	return a + ". " + strings.ToUpper(b[:1]) + b[1:]
}

// maxManifestBytes limits what is read into memory. It is enough for 200,000 outputs.
const maxManifestBytes = 256 << 20

// readManifest reads the manifest of a result. Only the requester may, and only after it was
// stored.
func readManifest(ctx context.Context, from cas.Store, sum []byte, size uint64) (*build.Manifest, error) {
	if len(sum) != 32 || size > maxManifestBytes {
		return nil, fmt.Errorf("reading the result: its manifest has a digest of %d bytes and %d bytes", len(sum), size)
	}
	r, err := from.Open(ctx, cas.OfSum([32]byte(sum), int64(size)))
	if err != nil {
		return nil, fmt.Errorf("reading the result: %w", err)
	}
	defer r.Close()
	raw, err := io.ReadAll(r)
	if err != nil {
		return nil, fmt.Errorf("reading the result: %w", err)
	}
	m := new(build.Manifest)
	if err := wire.Decode(raw, m); err != nil {
		return nil, fmt.Errorf("reading the result: %w", err)
	}
	return m, nil
}
