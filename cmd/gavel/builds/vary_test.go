package builds

import (
	"bytes"
	"strings"
	"testing"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/testkit/samples"
	"gavel/raftfsm/build"
)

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
			r := client.NewReport(samples.Varied(c.asked, c.seats...))
			if got := r.ExitStatus(false); got != c.code {
				t.Errorf("exit status %d, want %d", got, c.code)
			}
			if got := r.ExitStatus(true); c.code == client.ExitUnverified && got != client.ExitDone {
				t.Errorf("exit status %d with --on-unverified warn", got)
			}
			var out bytes.Buffer
			page{r}.writeVaried(&cli.Terminal{Out: &out, Err: &out})
			if !strings.Contains(out.String(), c.says) || c.says == "" && out.Len() > 0 {
				t.Errorf("said %q, want %q", &out, c.says)
			}
		})
	}
}

func TestDependencesAreNamed(t *testing.T) {
	b := samples.Varied([]string{"hostname", "clock"}, &gavelv1.Attempt{Finding: build.FindDepends.String(), Tried: []string{"hostname", "clock"}, Broke: []string{"clock"}})
	b.Dependences = []*gavelv1.Dependence{{Dimension: "clock", Found: 1, Tried: 1}}
	r := client.NewReport(b)
	r.Tell(b)
	var out bytes.Buffer
	page{r}.writeVaried(&cli.Terminal{Out: &out, Err: &out})
	if !strings.Contains(r.Reason, "the result depends on the clock (clock)") || !strings.Contains(out.String(), "1 of 1 validator that varied it") {
		t.Errorf("reason %q, said %q", r.Reason, &out)
	}
	// A command that failed made nothing to compare: nothing is said.
	b.ExitCode = 1
	out.Reset()
	page{client.NewReport(b)}.writeVaried(&cli.Terminal{Out: &out, Err: &out})
	if out.Len() > 0 {
		t.Errorf("of a failed command it says %q", &out)
	}
	for _, name := range build.VaryAll.Names() {
		if client.DimensionWords[name] == "" {
			t.Errorf("there are no words for %s", name)
		}
	}
}
