package proof

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/builds"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/fetchproof"
	"gavel/internal/base/shortid"
	"gavel/internal/display/words"
	"gavel/internal/farmdir"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/attest"
	"gavel/verify/dossier"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// ChallengeReport is the JSON output of gavel challenge. Amounts are micro-credits.
type ChallengeReport struct {
	Challenge  string        `json:"challenge"` // the id of the build that the panel makes
	Build      string        `json:"build"`     // whose result is in doubt
	Transcript string        `json:"transcript"`
	State      string        `json:"state"`
	Verdict    string        `json:"verdict"` // upheld, refuted or undecided
	Reason     string        `json:"reason"`
	OldResult  string        `json:"old_result"`
	Found      string        `json:"found,omitempty"` // the panel's result, if it refuted the old one
	Panel      []client.Seat `json:"panel"`
	Bond       int64         `json:"bond"`
	Withdrawn  bool          `json:"withdrawn"` // the old result is no longer stood by
}

func newChallengeReport(b *gavelv1.Build) *ChallengeReport {
	x := b.Contest
	if x == nil {
		x = &gavelv1.Contest{}
	}
	r := &ChallengeReport{
		Challenge: hex.EncodeToString(b.Id), Build: hex.EncodeToString(x.Build), Transcript: hex.EncodeToString(x.Transcript), State: b.State, Verdict: b.Verdict, Reason: b.Reason,
		OldResult: hex.EncodeToString(x.Result), Found: hex.EncodeToString(x.Found), Panel: client.Seats(b, build.RoundPanel), Bond: x.Bond,
		Withdrawn: b.Verdict == build.Refuted.String(),
	}
	for i := range r.Panel { // a challenge delivers nothing that a seat could agree with
		r.Panel[i].Agreed = r.Panel[i].Digest == client.SHA256(x.Result)
	}
	return r
}

// challengeFlags are the flags of gavel challenge.
type challengeFlags struct {
	reason, transcript, log string
	detach                  bool
}

func ChallengeCommand() *cobra.Command {
	f := &challengeFlags{}
	c := connect.Command(&cobra.Command{
		Use:   "challenge BUILD | FILE",
		Short: "ask new workers to check an old result",
		Long: `Asks the farm to check an old result again. Workers that had no part in the
build, drawn at random, build it again from the same inputs. They are called the
panel.

  gavel challenge 5f2c91aa --farm farm
  gavel challenge app.sigstore.json --reason "differs from my own build"

FILE is the build's verification summary, as a Sigstore bundle or a raw DSSE
envelope, or the provenance of one of its builders. What is missing is fetched
from the farm's log. BUILD is a build's id, or at least its first 8 digits.

You pay a bond and the panel's fees first. Then it depends on the panel:
  two thirds have the old result    the result stands, and the treasury gets
                                    your bond
  two thirds have one other result  the old result is withdrawn, which the log
                                    shows to everybody. You get the bond back,
                                    and the fees as far as the treasury can pay
  anything else                     nothing is decided; you get the bond back

The farm must still have the build's inputs, and at least three independent
operators or machines that had no part in the build. If the farm no longer has
the inputs, use gavel rebuild.

Exit status:
  0  the old result stands (with --detach: the challenge was accepted)
  1  the old result was wrong and is withdrawn
  2  wrong usage, or the challenge was not accepted
  3  undecided
  4  no farm answers`,
		Args: cli.Wants("FILE"),
	}, connect.Requester, "print the outcome as JSON; progress goes to standard error", func(ctx context.Context, call *connect.Call) error {
		return f.run(ctx, call, call.Args[0])
	})
	c.Flags().StringVar(&f.reason, "reason", "", "why you challenge the result, a sentence for the log")
	c.Flags().StringVar(&f.transcript, "transcript", "", "the build's transcript `FILE` (default: the one beside the challenged file, else from the log)")
	c.Flags().StringVar(&f.log, "log", "", "the farm's log, a `DIR` or URL (default: the log that the farm serves)")
	c.Flags().BoolVar(&f.detach, "detach", false, "do not wait for the verdict")
	return c
}

// run challenges a build's result, and waits for the verdict unless --detach is given. path is an attestation file or a
// build's id.
func (f *challengeFlags) run(ctx context.Context, call *connect.Call, path string) error {
	if !build.ValidReason(f.reason) {
		return cli.Usage("--reason must be one line of at most %d bytes", build.MaxReasonBytes)
	}
	path, err := fetchproof.WholePath(path)
	if err != nil {
		return err
	}
	statement, err := readStatement(path)
	byID := err != nil && shortid.Valid(path)
	if err != nil && !byID {
		return err
	}
	farm, err := call.Connect(ctx)
	if err != nil {
		return err
	}
	log, err := f.source(ctx, farm)
	if err != nil {
		return err
	}
	if byID {
		id, err := farm.Build(ctx, path)
		if err != nil {
			return err
		}
		if statement, err = loggedSummary(ctx, log, id); err != nil {
			return cli.Refused(fmt.Errorf("%w. Nothing was sent", err))
		}
	}
	m, err := f.challenge(ctx, log, path, statement)
	if err != nil {
		return cli.Refused(fmt.Errorf("%w. Nothing was sent", err))
	}
	receipt, err := farm.Do(ctx, build.TypeChallenge, m)
	if err != nil {
		return builds.RefusedAs("the challenge was not accepted, and you pay nothing", err)
	}
	id := [32]byte(receipt.Subject)
	call.Term.Say("challenge %x: your bond of %s credits is held until the verdict", id, escrow.Credits(bondOf(ctx, farm)))
	var last *gavelv1.Build
	if f.detach {
		last, err = farm.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
	} else {
		last, err = awaitPanel(ctx, farm, call.Term, id)
	}
	if err != nil {
		return builds.Undecided(ctx, farm, hex.EncodeToString(id[:]), err)
	}
	return f.show(call, newChallengeReport(last))
}

// bondOf returns the deposit (bond) that the farm demands for a challenge, or 0 if the farm does not answer.
func bondOf(ctx context.Context, f *client.Farm) int64 {
	info, err := f.Info(ctx)
	if err != nil {
		return 0
	}
	return info.ChallengeBond
}

// awaitPanel waits until a challenge is decided.
func awaitPanel(ctx context.Context, f *client.Farm, term *cli.Terminal, id [32]byte) (*gavelv1.Build, error) {
	var last *gavelv1.Build
	told := 0
	for b, err := range f.WatchBuild(ctx, id) {
		if err != nil {
			return nil, err
		}
		committed := 0
		for _, a := range b.Attempts {
			if len(a.Commitment) > 0 {
				committed++
			}
		}
		if committed > told {
			told = committed
			term.Say("%s of the panel committed to a result", words.Count(committed, "worker"))
		}
		last = b
	}
	if last == nil {
		return nil, errors.New("the farm did not report the status of the challenge")
	}
	return last, ctx.Err()
}

func (f *challengeFlags) show(call *connect.Call, r *ChallengeReport) error {
	term := call.Term
	if call.JSON {
		if err := json.NewEncoder(term.Out).Encode(r); err != nil {
			return err
		}
	} else {
		term.Print("%s", strings.TrimSuffix(cmp.Or(r.Verdict, r.State)+": "+r.Reason, ": "))
		for _, s := range r.Panel {
			term.Print("  %s of %s  %s", s.Worker, s.Operator, s.Digest)
		}
		if r.Withdrawn {
			term.Print("the result of build %s is withdrawn", r.Build)
		}
	}
	switch {
	case r.Verdict == build.Upheld.String(), f.detach:
		return nil
	case r.Verdict == build.Refuted.String():
		return &cli.Exit{Code: client.ExitFailed}
	}
	return &cli.Exit{Code: client.ExitUnverified}
}

// maxStatementBytes limits the size of a bundle or envelope. It is far above the size of a
// summary.
const maxStatementBytes = 16 << 20

// readStatement returns the statement inside an attestation file, which is a Sigstore bundle or a DSSE envelope. It
// does not check the file's signature. The statement is sent to the farm, which checks the coordinators' joint
// signature inside it.
func readStatement(path string) ([]byte, error) {
	raw, err := farmdir.ReadFile(path, maxStatementBytes)
	if err != nil {
		return nil, cli.Usage("reading the file to challenge: %v", err)
	}
	return statementOf(raw)
}

// statementOf reads a bundle's or an envelope's payload.
func statementOf(raw []byte) ([]byte, error) {
	var x struct {
		Payload  []byte `json:"payload"`
		Envelope *struct {
			Payload []byte `json:"payload"`
		} `json:"dsseEnvelope"`
	}
	if err := json.Unmarshal(raw, &x); err != nil {
		return nil, cli.Usage("the file to challenge is neither a Sigstore bundle nor a DSSE envelope: %v", err)
	}
	if x.Envelope != nil {
		x.Payload = x.Envelope.Payload
	}
	if len(x.Payload) == 0 {
		return nil, cli.Usage("the file to challenge is neither a Sigstore bundle nor a DSSE envelope: it contains no statement")
	}
	return x.Payload, nil
}

// source returns the log from which missing files are fetched, or nil if there is none.
func (f *challengeFlags) source(ctx context.Context, farm *client.Farm) (tlog.Source, error) {
	where := f.log
	switch {
	case where == "":
		return farm.TransparencyLog(ctx)
	case strings.HasPrefix(where, "http://"), strings.HasPrefix(where, "https://"):
		return tlog.HTTPSource(where, nil), nil
	}
	return tlog.DirSource(where), nil
}

// errNoLog is returned if a file is missing and there is no log to fetch it from.
var errNoLog = errors.New("the farm serves no log: give --log DIR, or give the verification summary together with --transcript FILE")

// challenge builds the farm's Challenge command from an attestation's statement. It fetches a missing summary or
// transcript from the log.
func (f *challengeFlags) challenge(ctx context.Context, log tlog.Source, path string, statement []byte) (*build.Challenge, error) {
	summary, err := attest.ParseSummary(statement)
	if err != nil {
		if summary, err = summaryFor(ctx, log, statement, err); err != nil {
			return nil, err
		}
	}
	raw, err := f.findTranscript(ctx, log, path, summary.Transcript)
	if err != nil {
		return nil, err
	}
	if _, err := build.ReadTranscript(raw, summary.Transcript); err != nil {
		return nil, err
	}
	claim, rest, _ := build.SplitTranscript(raw)
	return &build.Challenge{Claim: claim, Rest: rest, Certificate: summary.Certificate, Reason: f.reason}, nil
}

// summaryFor fetches the farm's signed verdict on a build (its verification summary) from the transparency log. The
// build is the one that `statement`, a worker's provenance statement, describes. The error `why` says why the statement
// is not a summary itself, and is reported if it is no provenance either.
func summaryFor(ctx context.Context, log tlog.Source, statement []byte, why error) (*attest.Summary, error) {
	envelope, err := json.Marshal(map[string]any{
		"payloadType": "application/vnd.in-toto+json", "payload": statement, "signatures": []map[string]any{{"sig": []byte{0}}},
	})
	if err != nil {
		return nil, err
	}
	recipe, err := attest.ReadRecipe(envelope, nil)
	if err != nil {
		return nil, fmt.Errorf("the file is neither a verification summary (%w) nor a Gavel provenance (%w)", why, err)
	}
	if statement, err = loggedSummary(ctx, log, recipe.Build); err != nil {
		return nil, err
	}
	return attest.ParseSummary(statement)
}

// loggedSummary fetches the statement of a build's verification summary.
func loggedSummary(ctx context.Context, log tlog.Source, id build.ID) ([]byte, error) {
	if log == nil {
		return nil, errNoLog
	}
	raw, err := log.Read(ctx, logleaves.SummaryPath(id), maxStatementBytes)
	if err != nil {
		return nil, fmt.Errorf("fetching the verification summary of build %x from the log: %w", id, err)
	}
	return statementOf(raw)
}

// findTranscript looks for a transcript in --transcript, then beside the challenged file, then
// in the log.
func (f *challengeFlags) findTranscript(ctx context.Context, log tlog.Source, path string, digest [32]byte) ([]byte, error) {
	if f.transcript != "" {
		return farmdir.ReadFile(f.transcript, build.MaxTranscriptBytes)
	}
	beside := tlog.DirSource(filepath.Dir(path)) // which waits for no pipe
	if raw, err := beside.Read(ctx, dossier.FileTranscript, build.MaxTranscriptBytes); err == nil && build.TranscriptDigest(raw) == digest {
		return raw, nil
	}
	if log == nil {
		return nil, errNoLog
	}
	raw, err := log.Read(ctx, logleaves.TranscriptPath(digest), build.MaxTranscriptBytes)
	if err != nil {
		return nil, fmt.Errorf("fetching the transcript from the log: %w", err)
	}
	return raw, nil
}
