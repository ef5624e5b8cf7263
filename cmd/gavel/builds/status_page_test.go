package builds

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"gavel/api"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/testkit/samplebuilds"
	"gavel/raftfsm/build"
)

// A report of a build that failed once began with "agreed" and called each failure the same
// result, and a compiler that crashed was "ended by a signal".
func TestFailedBuildSaysSo(t *testing.T) {
	for name, c := range map[string]struct {
		b     *gavelv1.Build
		lacks []string // declared outputs that were not made
		has   []string // outputs that were
		says  []string
	}{
		"exit status": {b: &gavelv1.Build{Status: "exited", ExitCode: 2}, says: []string{"exited with status 2", "undefined: x"}},
		"a signal":    {b: &gavelv1.Build{Status: "signaled", Signal: 11}, says: []string{"signal 11, SIGSEGV (segmentation fault)"}},
		"of a shell":  {b: &gavelv1.Build{Status: "exited", ExitCode: 139}, says: []string{"status 139", "signal 11, SIGSEGV (segmentation fault)"}},
		"killed":      {b: &gavelv1.Build{Status: "exited", ExitCode: 137}, says: []string{"SIGKILL", "--memory"}},
		"aborted":     {b: &gavelv1.Build{Status: "exited", ExitCode: 134}, says: []string{"SIGABRT (aborted)"}},
		"no signal":   {b: &gavelv1.Build{Status: "exited", ExitCode: 255}, says: []string{"exited with status 255;"}},
		"an output":   {b: &gavelv1.Build{Status: "missing-output"}, lacks: []string{"two"}, says: []string{"did not make an --output: two"}},
		"outputs":     {b: &gavelv1.Build{Status: "missing-output"}, lacks: []string{"a", "b"}, says: []string{"did not make 2 outputs: a, b"}},
		"elsewhere":   {b: &gavelv1.Build{Status: "missing-output"}, lacks: []string{"app"}, has: []string{"bin/app"}, says: []string{"--output bin/app"}},
		"a pattern":   {b: &gavelv1.Build{Status: "missing-output"}, lacks: []string{"dist/*.whl"}, says: []string{"dist/*.whl", "does not expand *"}},
	} {
		b := c.b
		b.Id, b.Verdict, b.State, b.Delivered, b.Reason = samplebuilds.ID(1), "agreed", "settled", true, "3 of 3 agree"
		b.Attempts = []*gavelv1.Attempt{samplebuilds.Attempt(build.RoundFirst, 0, "1", 1), samplebuilds.Attempt(build.RoundFirst, 1, "2", 1)}
		r := client.NewReport(b)
		r.MissingOutputs, r.LogEnd = c.lacks, []string{"main.go:3: undefined: x"}
		for _, p := range c.has {
			r.Outputs = append(r.Outputs, client.Output{Path: p})
		}
		r.Tell(b)
		var out bytes.Buffer
		if err := (reportPrinter{r}).write(&cli.Terminal{Out: &out}); err != nil {
			t.Fatal(err)
		}
		for _, says := range append(c.says, "FAILED  0101", "main.go:3: undefined: x", "it failed in the same way") {
			if !strings.Contains(out.String(), says) {
				t.Errorf("%s: it does not say %q:\n%s", name, says, &out)
			}
		}
		if strings.Contains(out.String(), "the same result") {
			t.Errorf("%s: a failure is called a result:\n%s", name, &out)
		}
		told := strings.Join(newNarrator().newEvents(b), "\n")
		if !strings.Contains(told, "the command FAILED") || strings.Contains(told, "outputs are stored") {
			t.Errorf("%s: told %q", name, told)
		}
	}
}

// A link whose target was not an output was once delivered without a message.
func TestDeadLinksAreNamed(t *testing.T) {
	link := func(path, target string) build.Output {
		return build.Output{Path: path, Type: build.OutputSymlink, Target: target}
	}
	m := &build.Manifest{Outputs: []build.Output{
		{Path: "lib/x.so.1", Type: build.OutputFile}, link("lib/x.so", "x.so.1"), link("bin", "lib"), link("up", "bin/../lib/x.so"), link("round", "round"),
		link("dir", "./lib/"), link("app", "build/app"), link("lib/far", "../bin/gone"),
	}}
	dead := client.DeadLinks(m)
	if want := []client.DeadLink{{Path: "app", Target: "build/app"}, {Path: "lib/far", Target: "lib/gone"}}; !slices.Equal(dead, want) {
		t.Fatalf("dead are %v, want %v", dead, want)
	}
	var out bytes.Buffer
	r := client.NewReport(&gavelv1.Build{Id: samplebuilds.ID(1), Verdict: "agreed", State: "settled", Delivered: true})
	r.DeadLinks = dead
	if err := (reportPrinter{r}).write(&cli.Terminal{Out: &out}); err != nil || !strings.Contains(out.String(), "the link app leads to nothing") || !strings.Contains(out.String(), "--output build/app") {
		t.Errorf("%v: the report says\n%s", err, &out)
	}
}

func TestOneFailureDoesNotStopOtherCancellations(t *testing.T) {
	answers := map[string]error{"late": cli.Refused(errors.New("it is settled")), "odd": errors.New("no report"), "gone": api.ErrNoCluster}
	for _, c := range []struct {
		names, tried, says string
		code               int
	}{
		{"late", "late", "it is settled", client.ExitUsage},
		{"a late odd b", "a late odd b", "late: it is settled\nodd: no report", client.ExitUsage},
		{"a gone b c", "a gone", "gone: " + api.ErrNoCluster.Error() + "\n2 of the 4 builds were not tried", client.ExitNoFarm},
	} {
		var tried []string
		err := cancelEach(t.Context(), strings.Fields(c.names), func(_ context.Context, name string) error {
			tried = append(tried, name)
			return answers[name]
		})
		if err == nil || err.Error() != c.says || cli.StatusOf(err) != c.code || strings.Join(tried, " ") != c.tried {
			t.Errorf("cancelling %s tries %v and returns %q, want %+v", c.names, tried, err, c)
		}
	}
}

func TestWhatVaryingTells(t *testing.T) {
	found := func(f build.Finding, tried []string, broke ...string) *gavelv1.Attempt {
		return &gavelv1.Attempt{Finding: f.String(), Tried: tried, Broke: broke}
	}
	both := []string{"hostname", "clock"}
	for name, c := range map[string]struct {
		asked []string
		seats []*gavelv1.Attempt
		code  int
		says  string
	}{
		"nothing asked":    {nil, []*gavelv1.Attempt{{}, {}}, client.ExitDone, ""},
		"same":             {both, []*gavelv1.Attempt{found(build.FindSame, both), found(build.FindSame, both)}, client.ExitDone, "the same result with hostname, clock varied, by 2 validators"},
		"depends":          {both, []*gavelv1.Attempt{found(build.FindDepends, both, "clock"), found(build.FindSame, both)}, client.ExitFailed, "the same result"},
		"unstable":         {both, []*gavelv1.Attempt{found(build.FindUnstable, both), found(build.FindSame, both)}, client.ExitFailed, "not deterministic"},
		"together":         {both, []*gavelv1.Attempt{found(build.FindTogether, both)}, client.ExitFailed, "several things together"},
		"unfinished":       {both, []*gavelv1.Attempt{found(build.FindUnfinished, both)}, client.ExitUnverified, "could not finish"},
		"one answer":       {both, []*gavelv1.Attempt{found(build.FindUnfinished, both), found(build.FindSame, both)}, client.ExitDone, "could not finish"},
		"nobody can":       {both, []*gavelv1.Attempt{{}, {}}, client.ExitUnverified, "nothing was varied"},
		"some cannot":      {both, []*gavelv1.Attempt{found(build.FindSame, []string{"clock"}), {}}, client.ExitDone, "not varied, because no validator's machine can: hostname"},
		"findings unasked": {nil, []*gavelv1.Attempt{found(build.FindDepends, both, "clock")}, client.ExitDone, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := client.NewReport(samplebuilds.Varied(c.asked, c.seats...))
			if got := r.ExitStatus(false); got != c.code {
				t.Errorf("exit status %d, want %d", got, c.code)
			}
			if got := r.ExitStatus(true); c.code == client.ExitUnverified && got != client.ExitDone {
				t.Errorf("exit status %d with --on-unverified warn", got)
			}
			var out bytes.Buffer
			reportPrinter{r}.writeVaried(&cli.Terminal{Out: &out, Err: &out})
			if !strings.Contains(out.String(), c.says) || c.says == "" && out.Len() > 0 {
				t.Errorf("said %q, want %q", &out, c.says)
			}
		})
	}
}

func TestDependencesAreNamed(t *testing.T) {
	b := samplebuilds.Varied([]string{"hostname", "clock"}, &gavelv1.Attempt{Finding: build.FindDepends.String(), Tried: []string{"hostname", "clock"}, Broke: []string{"clock"}})
	b.Dependences = []*gavelv1.Dependence{{Dimension: "clock", Found: 1, Tried: 1}}
	r := client.NewReport(b)
	r.Tell(b)
	var out bytes.Buffer
	reportPrinter{r}.writeVaried(&cli.Terminal{Out: &out, Err: &out})
	if !strings.Contains(r.Reason, "the result depends on the clock (clock)") || !strings.Contains(out.String(), "1 of 1 validator that varied it") {
		t.Errorf("reason %q, said %q", r.Reason, &out)
	}
	// A command that failed made nothing to compare: nothing is said.
	b.ExitCode = 1
	out.Reset()
	reportPrinter{client.NewReport(b)}.writeVaried(&cli.Terminal{Out: &out, Err: &out})
	if out.Len() > 0 {
		t.Errorf("of a failed command it says %q", &out)
	}
	for _, name := range build.VaryAll.Names() {
		if client.DimensionWords[name] == "" {
			t.Errorf("there are no words for %s", name)
		}
	}
}
