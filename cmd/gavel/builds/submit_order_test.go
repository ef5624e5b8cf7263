package builds

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/project/detect"
	"gavel/internal/project/jobfile"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func TestWorstExitStatus(t *testing.T) {
	for _, c := range [][3]int{{client.ExitDone, client.ExitFailed, client.ExitFailed}, {client.ExitFailed, client.ExitUnverified, client.ExitFailed}, {client.ExitUnverified, client.ExitUnexpected, client.ExitUnexpected}, {client.ExitUnexpected, client.ExitFailed, client.ExitFailed}, {client.ExitNoFarm, client.ExitUnverified, client.ExitNoFarm}, {client.ExitDone, client.ExitDone, client.ExitDone}} {
		if got := Worst(c[0], c[1]); got != c[2] {
			t.Errorf("of %d and %d %d is the worst", c[0], c[1], got)
		}
	}
}

// gavel init offers this machine's tools only if the whole farm runs on this machine.
func TestAFarmWithAnotherMachineIsNotNear(t *testing.T) {
	for _, c := range []struct {
		endpoints []string
		want      bool
	}{
		{[]string{"127.0.0.1:7300", "localhost:7301", "[::1]:7302"}, true},
		{[]string{"127.0.0.1:7300", "[2001:db8::1]:7300"}, false},
		{[]string{"203.0.113.7:7300"}, false},
		{[]string{"farm.example:7300"}, false},
	} {
		if got := allLocal(c.endpoints); got != c.want {
			t.Errorf("%q: %t", c.endpoints, got)
		}
	}
}

func TestFlagsBecomeAnOrder(t *testing.T) {
	f, flags := NewSubmitFlags()
	if err := flags.Parse(strings.Fields("--lock a,b --lock c --vary --memory 1GiB --expect-time 1d --timeout 1d --validators 3 --budget 0.000001 --priority 2 --cache")); err != nil {
		t.Fatal(err)
	}
	f.Outputs = []string{"app"}
	o, err := f.Order(t.TempDir(), []string{"make"})
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(o.Locks, []string{"a,b", "c"}) || o.Vary != build.VaryAll || o.Action.Limits.MemoryBytes != 1<<30 || o.ExpectTime != 24*time.Hour || o.Action.TimeoutMillis != 24*3600_000 ||
		o.Validators != 3 || *o.Budget != 1 || *o.Priority != 2*escrow.One || o.MaxPrice != nil || !o.Cached || !slices.Equal(o.Action.Outputs, f.Outputs) {
		t.Errorf("the order is %+v", o)
	}
}

// --download once wrote nothing for --report ./junit.xml.
func TestDownloadTakesEverySpellingOfAPath(t *testing.T) {
	f, set := NewSubmitFlags()
	if err := set.Parse([]string{"--output=./app", "--output=dist/", "--report=./junit.xml", "--report=logs/"}); err != nil {
		t.Fatal(err)
	}
	order, err := f.Order(t.TempDir(), []string{"make"})
	if err != nil {
		t.Fatal(err)
	}
	d := declaredBy(order)
	if got := slices.Concat(d.Outputs, d.Reports); !slices.Equal(got, []string{"app", "dist", "junit.xml", "logs"}) {
		t.Errorf("the declared paths are %q", got)
	}
}

func TestInitAsksForProcessorsThatEveryWorkerHas(t *testing.T) {
	member := func(millis uint32) *gavelv1.Worker { return &gavelv1.Worker{Pool: "p", CpuMillis: millis} }
	for name, c := range map[string]struct {
		workers []*gavelv1.Worker
		want    int
	}{
		"the smallest":   {[]*gavelv1.Worker{member(8000), member(2500)}, 2},
		"large machines": {[]*gavelv1.Worker{member(64_000)}, maxInitCPUs},
		"a small quota":  {[]*gavelv1.Worker{member(500)}, 1},
		"no workers":     {nil, 1},
		"others do not count": {[]*gavelv1.Worker{
			member(3000), member(0), {Pool: "other", CpuMillis: 1000},
			{Pool: "p", CpuMillis: 1000, Absent: true}, {Pool: "p", CpuMillis: 1000, Draining: true},
		}, 3},
	} {
		if got := commonCPUs(&build.Pool{Name: "p"}, c.workers); got != c.want {
			t.Errorf("%s: %d processors, want %d", name, got, c.want)
		}
	}
}

// The image that builds a project may lack a tool of the tests. The other jobs then keep that image.
func TestInitLeavesOutTestsWhoseToolsTheFarmLacks(t *testing.T) {
	for source, tested := range map[string]bool{
		"debootstrap:trixie?include=python3":       false,
		"debootstrap:trixie?include=python3,cmake": true,
		"debootstrap:trixie":                       true, // init proposes one image for all jobs
	} {
		p := &detect.Project{Kind: "Python", Tools: []detect.Tool{{Program: "python3"}}, Test: &detect.Test{Tools: []detect.Tool{{Program: "cmake"}}}}
		new(InitFlags).addTestTools(t.Context(), p, farmOffer{images: []detect.Image{{Names: []string{"tools"}, Source: source}}})
		if (p.Test != nil) != tested || (len(p.Tools) == 2) != tested || strings.Contains(p.Untested, "cmake") == tested {
			t.Errorf("with %s: %+v", source, p)
		}
	}
}

// gavel release ran no test of a project that init had set up.
func TestTheReleaseOfInitNeedsTheTests(t *testing.T) {
	for test, want := range map[*detect.Test][2]string{
		{Command: []string{"make", "test"}}: {`jobs = ["build", "test"]`, "with 2 jobs"},
		nil:                                 {`jobs = ["build"]`, "no job runs the tests, because there are none"},
	} {
		var said strings.Builder
		dir := t.TempDir()
		r := &InitPart{Project: &detect.Project{Dir: ".", Command: []string{"make"}, Outputs: []string{"app"}, Test: test, Untested: "there are none"}}
		new(InitFlags).explainTests(r)
		said.WriteString(strings.Join(r.messages, "\n"))
		if err := new(InitFlags).writeJobs(&cli.Terminal{Out: &said, Err: &said}, dir, &detect.Repository{}, []*InitPart{r}, farmOffer{release: &jobfile.Release{}}); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(filepath.Join(dir, jobfile.Name))
		if err != nil || !strings.Contains(string(text), want[0]) || !strings.Contains(said.String(), want[1]) {
			t.Errorf("want %q, but init wrote\n%s\nand said\n%s%v", want, text, &said, err)
		}
	}
}
