package e2e

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/samplebuilds"
	"gavel/raftfsm/build"
)

// row is one way in which a build can end, and what the commands must make of it.
type row struct {
	name    string
	script  string  // runs on the farm, and makes the file app
	rewrite rewrite // may be nil
	outcome client.Outcome
	// status is the exit status, and warned is the one with --on-unverified warn.
	status, warned int
	verdict        string // of the build's JSON
	conclusion     client.Conclusion
	headline       string // the first word of gavel submit and gavel wait
	says           string // in the message of gavel download, if its status is not 0
	files          bool   // gavel download has files to write
}

const (
	passing = `echo "<testsuite><testcase name='sum'/></testsuite>" >junit.xml; `
	honest  = passing + "echo new >app"
	random  = passing + "head -c 16 /dev/urandom >app"

	verified    = client.ConclusionVerified
	unconfirmed = client.ConclusionUnconfirmed
	failed      = client.ConclusionFailed
)

func rows() []row {
	all := []row{
		{"agreed", honest, nil, client.OutcomeVerified, 0, 0, "agreed", verified, "agreed", "", true},
		{"judged", honest, verdict(build.Judged), client.OutcomeVerified, 0, 0, "judged", verified, "judged", "", true},
		{"price not fixed", honest, func(b *gavelv1.Build) { b.State = build.Pricing.String() }, client.OutcomeVerified, 0, 0, "agreed", verified, "agreed", "", true},
		{"unsampled", honest, verdict(build.Unsampled), client.OutcomeUnsampled, 0, 0, "unsampled", unconfirmed, "unsampled", "", true},
		{"only warm", honest, runs(0, func(a *gavelv1.Attempt) { a.Warm = true }), client.OutcomeOnlyWarm, 0, 0, "agreed", unconfirmed, "agreed", "", true},

		{"random output", random, nil, client.OutcomeUnconfirmed, 3, 0, "non-deterministic", unconfirmed, "non-deterministic", "not verified", true},
		{"machines differ", honest, verdict(build.EnvironmentDependent), client.OutcomeUnconfirmed, 3, 0, "environment-dependent", unconfirmed, "environment-dependent", "not verified", true},
		{"validators only copied", honest, runs(1, func(a *gavelv1.Attempt) { a.LackedBytes, a.Agreed = true, false }), client.OutcomeUnconfirmed, 3, 0, "agreed", unconfirmed, "unverified", "not verified", true},
		{"nothing varied", honest, varied(build.FindUnfinished), client.OutcomeNotVaried, 3, 0, "agreed", unconfirmed, "unverified", "could vary", true},

		{"fails on a validator", random, runs(2, func(a *gavelv1.Attempt) { a.ExitCode = 1 }), client.OutcomeFlaky, 3, 3, "non-deterministic", unconfirmed, "non-deterministic", "failed on some machines", true},
		{"random and unexpected", random, expectOther, client.OutcomeMismatched, 3, 3, "non-deterministic", unconfirmed, "non-deterministic", "--expect", true},
		{"stopped", honest, stopped, client.OutcomeStopped, 3, 3, "agreed", unconfirmed, "stopped", "stopped the command", false},
		{"never uploaded", honest, func(b *gavelv1.Build) { b.Delivered = false }, client.OutcomeNoResult, 3, 3, "agreed", unconfirmed, "unverified", "no result", false},

		{"exit status 7", honest + "; exit 7", nil, client.OutcomeFailed, 1, 1, "agreed", failed, "FAILED", "status 7", true},
		{"fails everywhere with random output", random + "; exit 1", nil, client.OutcomeFailed, 1, 1, "non-deterministic", failed, "FAILED", "the command failed", true},
		{"fails unsampled", honest + "; exit 7", verdict(build.Unsampled), client.OutcomeFailed, 1, 1, "unsampled", failed, "FAILED", "status 7", true},
		{"failed test", honest + `; echo "<testsuite><testcase name='sum'><failure/></testcase></testsuite>" >junit.xml`, nil, client.OutcomeTestFailed, 1, 1, "agreed", failed, "FAILED", "failed test", true},
		{"broken report", honest + `; echo "<testsuite><testcase" >junit.xml`, nil, client.OutcomeUnreadReport, 1, 1, "agreed", failed, "FAILED", "cannot be read", true},
		{"depends on the environment", honest, varied(build.FindDepends), client.OutcomeDependent, 1, 1, "agreed", failed, "FAILED", "depends on the environment", true},
		{"contradicted", honest, contradicted, client.OutcomeContradicted, 1, 1, "environment-dependent", failed, "FAILED", "contradict", false},
		{"withdrawn", honest, withdrawn, client.OutcomeWithdrawn, 1, 1, "agreed", failed, "withdrawn", "withdrawn later", true},
		{"unexpected", honest, expectOther, client.OutcomeUnexpected, 5, 5, "agreed", failed, "FAILED", "--expect", true},
	}
	for _, s := range []build.Status{build.StatusSignaled, build.StatusTimeout, build.StatusOOM, build.StatusMissingOutput} {
		ended := func(b *gavelv1.Build) { b.Status = s.String() }
		all = append(all, row{s.String(), honest, ended, client.OutcomeFailed, 1, 1, "agreed", failed, "FAILED", "the command failed", true})
	}
	for _, s := range []build.State{build.Unverified, build.TooFew, build.Failed, build.Cancelled, build.Expired, build.NoBids, build.Upheld, build.Refuted, build.Undecided} {
		word := strings.Replace(s.String(), build.TooFew.String(), build.Unverified.String(), 1)
		all = append(all, row{s.String(), honest, withoutResult(build.Settled, s.String()), client.OutcomeNoResult, 3, 3, word, unconfirmed, word, "no result", false})
	}
	for _, s := range []build.State{
		build.Queued, build.Bidding, build.Revealing, build.Awarded, build.Running, build.Committed, build.Drawn, build.Validating,
		build.Unsealing, build.Recheck, build.Panel, build.Challenged,
	} {
		all = append(all, row{s.String(), honest, withoutResult(s, ""), client.OutcomeUnfinished, 3, 3, "", unconfirmed, "", "gavel wait", false})
	}
	return append(all, row{"being uploaded", honest, withoutResult(build.Agreed, "agreed"), client.OutcomeUnfinished, 3, 3, "agreed", unconfirmed, "", "gavel wait", false})
}

func verdict(s build.State) rewrite { return func(b *gavelv1.Build) { b.Verdict = s.String() } }

func withoutResult(state build.State, verdict string) rewrite {
	return func(b *gavelv1.Build) {
		b.State, b.Verdict = state.String(), verdict
		b.Delivered, b.Status, b.Result, b.Attempts = false, "", nil, nil
	}
}

// runs changes the runs of all seats from `first` on. The builder has seat 0.
func runs(first uint32, change func(*gavelv1.Attempt)) rewrite {
	return func(b *gavelv1.Build) {
		for _, a := range b.Attempts {
			if a.Seat >= first {
				change(a)
			}
		}
	}
}

func varied(finding build.Finding) rewrite {
	return func(b *gavelv1.Build) {
		b.Vary = []string{"hostname"}
		runs(1, func(a *gavelv1.Attempt) { a.Finding = finding.String() })(b)
	}
}

func expectOther(b *gavelv1.Build) {
	b.Expected = []*gavelv1.Expected{{Path: "app", Digest: samplebuilds.ID(9)}}
}

func contradicted(b *gavelv1.Build) {
	b.Verdict = build.EnvironmentDependent.String()
	runs(1, func(a *gavelv1.Attempt) { a.Result, a.Agreed = samplebuilds.ID(9), false })(b)
}

// stopped makes it a token's build, which gavel does not submit again.
func stopped(b *gavelv1.Build) { b.Status, b.Order = buildsize.Stopped, samplebuilds.ID(9) }

// A new outcome, a new state or verdict of a build, or a new way in which a command ends needs a row.
func TestEachOutcomeHasARow(t *testing.T) {
	defer withdrawal.Store(nil)
	covered := map[string]bool{}
	for _, r := range rows() {
		b := &gavelv1.Build{Id: samplebuilds.ID(1), State: build.Settled.String(), Verdict: r.verdict, Status: build.StatusExited.String()}
		if r.rewrite != nil {
			r.rewrite(b)
		}
		for _, name := range []string{"outcome " + string(r.outcome), "state " + b.State, "state " + b.Verdict, "status " + b.Status} {
			covered[name] = true
		}
	}
	var wanted []string
	for _, value := range constants(t, "api/client", "Outcome") {
		wanted = append(wanted, "outcome "+strings.Trim(value, `"`))
	}
	for _, value := range constants(t, "raftfsm/build", "State") {
		n, _ := strconv.Atoi(value)
		wanted = append(wanted, "state "+build.State(n).String())
	}
	for _, value := range constants(t, "raftfsm/build", "Status") {
		n, _ := strconv.Atoi(value)
		wanted = append(wanted, "status "+build.Status(n).String())
	}
	for _, name := range wanted {
		if !covered[name] {
			t.Errorf("the %s has no row", name)
		}
	}
}

// constants returns the literal of each constant of a type, as a package's source has it.
func constants(t *testing.T, dir, typeName string) (values []string) {
	t.Helper()
	names, _ := filepath.Glob(filepath.Join(farmtest.Root(t), dir, "*.go"))
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if spec, ok := n.(*ast.ValueSpec); ok && len(spec.Values) == 1 {
				if of, ok := spec.Type.(*ast.Ident); ok && of.Name == typeName {
					literal, ok := spec.Values[0].(*ast.BasicLit)
					if !ok {
						t.Fatalf("%s: %s has no literal value", name, spec.Names[0])
					}
					values = append(values, literal.Value)
				}
			}
			return true
		})
	}
	if len(values) == 0 {
		t.Fatalf("%s has no constant of the type %s", dir, typeName)
	}
	return values
}
