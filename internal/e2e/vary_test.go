package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
	"gavel/raftfsm/build"
)

// dependence is a build that depends on one thing of its environment.
type dependence struct{ dimension, script string }

// planted are dependences of which real builds have the like.
var planted = []dependence{
	{"path", `echo "built in $(pwd)" > out`},
	{"hostname", `uname -n > out`},
	{"uid", `id -u > out`},
	{"umask", `touch new; stat -c %a new > out`},
	{"locale", `printf '\303\251' | wc -m > out`}, // one character in UTF-8, two in C
	{"timezone", `date -d @86400 '+%F %H:%M' > out`},
	{"clock", `date +%F > out`}, // the same on any two machines today
	{"clock", `date +%s%N > out`},
	{"clock", `touch new; stat -c %Y new > out`},
	{"clock", `echo x > new; tar --owner=0 --group=0 --mode=644 -cf out new`},
	{"cpus", `nproc > out`},
	{"order", `ls -U parts > out`},
	{"addresses", `grep -m1 stack /proc/self/maps > out`},
}

// Each planted dependence is found, and no other is named.
func TestVaryNamesPlantedDependences(t *testing.T) {
	machineneeds.Programs(t, "gcc")
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--private")
	checkPlanted(t, f)
}

func checkPlanted(t *testing.T, f *farmtest.Farm, flags ...string) {
	t.Helper()
	files := map[string]string{}
	for i := range 12 {
		files[fmt.Sprintf("parts/part-%02d", i)] = strings.Repeat("x", i)
	}
	seen := map[string]bool{}
	some := longtest.Some(t, 5, planted)
	for _, p := range some {
		s := f.SubmitFiles(p.script, files, append([]string{"--vary"}, flags...)...)
		r := s.Report(farmtest.AnyExit)
		code := s.Cmd.ProcessState.ExitCode()
		named := []string{}
		for _, d := range r.DependsOn {
			named = append(named, d.Dimension)
		}
		t.Logf("%-10s %-60s → %s %v", p.dimension, p.script, r.Verdict, named)
		if !slices.Equal(named, []string{p.dimension}) {
			t.Errorf("%s: `%s` is said to depend on %v: %+v", p.dimension, p.script, named, r.Validators)
		}
		if code == client.ExitDone {
			t.Errorf("%s: exit status 0 for a build that depends on its environment", p.dimension)
		}
		if !strings.Contains(r.Reason, p.dimension) {
			t.Errorf("%s: the reason does not name it: %s", p.dimension, r.Reason)
		}
		seen[p.dimension] = true
	}
	if len(some) == len(planted) && len(seen) != len(build.VaryAll.Names()) {
		t.Errorf("%d of %d dimensions were planted", len(seen), len(build.VaryAll.Names()))
	}
}

// A build that depends on nothing, one that depends on two things, one that is
// random, and one that was asked about one thing only.
func TestVaryOnOtherBuilds(t *testing.T) {
	longtest.Long(t)
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1")
	r := f.Submit("echo same > out", "--vary").Report(client.ExitDone)
	if r.Verdict != "agreed" || len(r.DependsOn) != 0 || len(r.Validators) != 2 {
		t.Errorf("a build that depends on nothing: %+v", r)
	}
	for _, v := range r.Validators {
		if v.Finding != build.FindSame.String() || len(v.Tried) < 9 {
			t.Errorf("%s found %q, with %v", v.Worker, v.Finding, v.Tried)
		}
	}
	// Each validator is paid for two runs.
	if a := f.Account("requester"); len(r.Varied) == 0 || a.Available != farmtest.StartCredits-f.CheckBill(r) {
		t.Errorf("a varied build with the bill %+v left the requester %+v", r.Bill, a)
	}
	r = f.Submit("{ uname -n; id -u; } > out", "--vary").Report(client.ExitFailed)
	if names := fmt.Sprint(r.DependsOn); r.Verdict != "agreed" || len(r.DependsOn) != 2 || !strings.Contains(names, "hostname") || !strings.Contains(names, "uid") {
		t.Errorf("a build that depends on two things: %+v", r)
	}
	r = f.Submit("head -c 20 /dev/urandom > out", "--vary").Report(client.ExitUnverified)
	if r.Verdict != "non-deterministic" || len(r.DependsOn) != 0 || r.Validators[0].Finding != build.FindUnstable.String() {
		t.Errorf("a random build: %+v", r)
	}
	r = f.Submit("uname -n > out", "--vary=umask,clock").Report(client.ExitDone)
	if len(r.DependsOn) != 0 || !slices.Equal(r.Varied, []string{"umask", "clock"}) {
		t.Errorf("a build that depends on what was not varied: %+v", r)
	}
	f.Balanced()
}
