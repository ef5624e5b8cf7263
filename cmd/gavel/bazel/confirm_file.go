package bazel

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"gavel/api/client"
	"gavel/api/refusal"
	casclient "gavel/cas/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/fetchproof"
	"gavel/internal/assurance"
	"gavel/internal/display/words"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/requirement"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/reapi/tokenclient"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
)

// forFiles are the flags of confirm that need a FILE.
var forFiles = []string{"pool", "max-price", "budget", "total", "source", "job"}

// fileReport is the JSON output of gavel confirm FILE.
type fileReport struct {
	Verdict    requirement.Verdict `json:"verdict"`
	SHA256     string              `json:"sha256"`
	Confirmed  bool                `json:"confirmed"`
	Validators int                 `json:"validators"`
	Steps      int                 `json:"steps"`
	Repeated   []StepOutcome       `json:"repeated"`
	// Count describes the machines that vouch for the file's weakest build step, including the new runs.
	Count *assurance.Count `json:"count,omitempty"`
	// Unexplained lists the runfiles that are neither the output of a build step nor equal to a source file.
	Unexplained []check.Leaf `json:"unexplained,omitempty"`
	// Failures lists the failures that gavel verify FILE reports.
	Failures []string `json:"failures"`
}

// confirmFile implements gavel confirm FILE. It finds the file's build steps that are not sufficiently verified, and
// submits them to the farm again.
func (f *confirmFlags) confirmFile(ctx context.Context, c *cobra.Command, file string) error {
	if c.Flags().Changed("since") {
		return cli.Usage("--since cannot be used with FILE: all build steps of a file are checked, whatever their age")
	}
	term := cli.NewTerminal(c)
	request := dossier.Request{File: file, Recoveries: f.recoveries, Lax: f.bar.Lax, Validators: f.bar.Validators}
	q := fetchproof.Question{Request: check.Request{Request: request, Source: f.source, Job: f.job}, Farm: f.farm, Account: f.key}
	farm, g, err := q.Ask(ctx, term)
	if err != nil {
		return err
	}
	defer farm.Close()
	r := fileReport{SHA256: g.Report.SHA256, Validators: int(f.validators), Steps: len(g.Report.Steps), Repeated: []StepOutcome{}}
	judged := g.Report
	if judged.Rebuildable() {
		if r.Repeated, err = f.repeatWeak(ctx, term, farm, g); err != nil {
			return err
		}
	}
	if len(r.Repeated) > 0 {
		// Only the evidence of a new run has its count. The question also brings the index of every coordinator up to date,
		// and the caches decide by it.
		again, err := fetchproof.Gather(ctx, farm, q.Request, false)
		if err != nil {
			return err
		}
		judged = again.Report
		r.Repeated = StepDemand{Validators: r.Validators}.FailWeak(r.Repeated, judged.Steps)
	}
	failed := slices.DeleteFunc(slices.Clone(r.Repeated), func(o StepOutcome) bool { return o.Failure == "" })
	r.judge(judged, failed)
	switch {
	case f.asJSON:
		err = term.JSON(r)
	case r.Confirmed:
		r.showConfirmed(term, file, judged)
	case len(failed) == 0:
		return fetchproof.Show(term, file, judged, false, false)
	default:
		r.showFailed(term, file, failed)
	}
	if r.Verdict == requirement.Failed && judged.Verified() {
		term.Say("warning: gavel verify still passes the file, because the new run had other tools or another step made the same bytes")
	}
	return cmp.Or(err, exitWith(r.Verdict.Status()))
}

// judge sets the verdict from the last check of the file, and from the steps whose new runs have failed.
func (r *fileReport) judge(last *check.Report, failed []StepOutcome) {
	r.Verdict = last.Verdict()
	switch {
	case slices.ContainsFunc(failed, func(o StepOutcome) bool { return o.Differs }):
		r.Verdict = requirement.Failed
	case len(failed) > 0 && r.Verdict == requirement.Verified:
		r.Verdict = requirement.Unconfirmed
	}
	r.Confirmed = r.Verdict == requirement.Verified
	r.Count = last.Count
	r.Unexplained = last.Unexplained
	r.Failures = last.Failures
}

// repeatWeak builds the weak steps of a file again, and returns their outcomes.
func (f *confirmFlags) repeatWeak(ctx context.Context, term *cli.Terminal, farm *client.Farm, g *fetchproof.Gathered) (_ []StepOutcome, err error) {
	weak := StepDemand{Validators: int(f.validators)}.Weak(g.Report.Steps)
	if job := g.Report.Job; job != nil && !job.Logged {
		if weak, err = f.withLast(ctx, farm, g, weak); err != nil {
			return nil, err
		}
	}
	if len(weak) == 0 {
		return []StepOutcome{}, nil
	}
	return f.repeat(ctx, term, farm, g, weak)
}

// withLast appends the build step that produced the file to `weak`, the list of steps that will be built again. It does
// so only if the caller is the CI job that received the file.
//
// gavel verify --release needs the transparency log to name that CI job. The log does so only for builds that the job
// itself has submitted, so the job submits the step again. The new run gets at least as many validators as the old one,
// because proofs use the best confirmed run.
func (f *confirmFlags) withLast(ctx context.Context, farm *client.Farm, g *fetchproof.Gathered, weak []check.Step) ([]check.Step, error) {
	account, err := farm.Account(ctx)
	if err != nil {
		return nil, refusal.Plain(err)
	}
	isLast := func(s check.Step) bool { return s.Step == g.Last }
	at := slices.IndexFunc(g.Report.Steps, isLast)
	if account != g.Report.Job.Account || at < 0 || slices.ContainsFunc(weak, isLast) {
		return weak, nil
	}
	f.validators = max(f.validators, uint32(g.Report.Steps[at].Assurance.Validators))
	return append(weak, g.Report.Steps[at]), nil
}

// repeat submits the insufficiently verified steps again, all with the same build settings, and waits for their
// outcomes.
func (f *confirmFlags) repeat(ctx context.Context, term *cli.Terminal, farm *client.Farm, g *fetchproof.Gathered, weak []check.Step) ([]StepOutcome, error) {
	ordered := uint32(StepDemand{Validators: int(f.validators)}.Ordered(weak))
	each := client.Order{Pool: cmp.Or(f.pool, weak[len(weak)-1].Assurance.Pool), Validators: ordered, MaxPrice: f.maxPrice.Asked(), Budget: f.budget.Asked()}
	log := slog.New(slog.NewTextHandler(term.Err, &slog.HandlerOptions{Level: slog.LevelWarn}))
	parts, err := f.pipelineConfig(ctx, farm, tokenclient.Order{Each: each}, time.Time{}, log)
	if err != nil {
		return nil, err
	}
	store, err := casclient.New([]grpc.ClientConnInterface{farm.CASConn()}, casclient.Options{})
	if err != nil {
		return nil, err
	}
	blobs, dir := lineage.NewBlobs(g.Proof.Blobs), cmp.Or(f.source, ".")
	gone, err := supplyInputs(ctx, store, blobs, weak, dir)
	if err != nil {
		return nil, refusal.Plain(err)
	}
	if len(gone) > 0 {
		return nil, cli.Refused(fmt.Errorf("nothing was submitted, because these inputs are missing from the farm: %s. Either the farm's --retain period has ended, or only a colleague uploaded these inputs. The directory %q does not have them. "+
			"Give the directory of the build with --source, or build again without the cache (bazel clean, then --noremote_accept_cached)", words.Paths(gone), dir))
	}
	p, err := pipeline.New(ctx, parts)
	if err != nil {
		return nil, refusal.Plain(err)
	}
	defer p.Close()
	term.Say("building %d of %s again, each with %s", len(weak), words.Count(len(g.Report.Steps), "step"), words.Count(ordered, "validator"))
	return confirmSteps(ctx, weak, int(f.validators), func(ctx context.Context, s *check.Step) (StepRun, error) {
		a, err := p.Repeat(ctx, blobs[s.Action], blobs[s.Recipe.Command.SHA256], cmp.Or(f.pool, s.Assurance.Pool))
		if err != nil {
			return StepRun{}, refusal.Plain(err)
		}
		return StepRun{Step: lineage.Step{Build: build.ID(a.Build.Id), Row: a.Row}, Assurance: a.Assurance, Result: a.Manifest}, nil
	})
}

func (r *fileReport) showFailed(term *cli.Terminal, file string, failed []StepOutcome) {
	term.Print("NOT confirmed: %s, because of %d of its %s", file, len(failed), words.Count(r.Steps, "step"))
	differs := slices.DeleteFunc(slices.Clone(failed), func(o StepOutcome) bool { return !o.Differs })
	failed = append(differs, slices.DeleteFunc(failed, func(o StepOutcome) bool { return o.Differs })...)
	for _, o := range failed[:min(len(failed), maxShown)] {
		id, row, inShift := strings.Cut(o.Step, "/")
		id = client.ShortID(id)
		if inShift {
			id += "/" + row
		}
		term.Print("%s  %s: %s", id, words.First(o.Outputs), o.Failure)
	}
	if len(failed) > maxShown {
		term.Print("and %d more: --json lists them", len(failed)-maxShown)
	}
	if len(differs) > 0 {
		term.Say("do not ship this file: remove what was built (bazel clean) and build again with --verify 100%% and without --warm")
		term.Say("no result is withdrawn, so a proof that was written earlier still passes gavel verify --proof. A challenge can withdraw one, and a newer --status list then fails that proof:")
	}
	var builds []string
	for _, o := range differs {
		if id, _, _ := strings.Cut(o.Step, "/"); len(builds) < maxShown && !slices.Contains(builds, id) {
			builds = append(builds, id)
			term.Say("  gavel challenge %s", id)
		}
	}
}

func (r *fileReport) showConfirmed(term *cli.Terminal, file string, last *check.Report) {
	outcome := "confirmed"
	if _, caveats, ok := strings.Cut(last.Headline(), ", but "); ok {
		outcome += ", but " + caveats
	}
	term.Print("%s: %s, %s or more in each of its %s; %d ran again now", outcome, file, assurance.ReproducedBy(r.Validators), words.Count(r.Steps, "step"), len(r.Repeated))
	showCount(term, r.Count)
	r.showUnexplained(term)
}

func (r *fileReport) showUnexplained(term *cli.Terminal) {
	var paths []string
	for _, in := range r.Unexplained {
		paths = append(paths, in.Path)
	}
	if paths != nil {
		term.Print("not checked: %s that no step made: %s. --source CLONE compares runfiles with the commit", words.Count(len(paths), "runfile"), words.Paths(paths))
	}
}
