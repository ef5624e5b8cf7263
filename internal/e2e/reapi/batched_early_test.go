package reapi

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/api/client"
	"gavel/cas"
	"gavel/internal/testkit/farmtest"
)

// given is what a client was told of an action and of one that copies its output.
type given struct {
	name          string
	first, copied *repb.Digest // outputs; nil if the answer was refused
	refusal       string
}

// copies has the farm execute n actions at once, and another one behind each that copies the output.
func (r *remote) copies(t *testing.T, round, n int) []given {
	t.Helper()
	out := make([]given, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() {
			g := &out[i]
			g.name = outputText(round, i)
			d, err := r.action(t.Context(), g.name, 0)
			if err != nil {
				t.Error(err)
				return
			}
			a, err := r.run(t.Context(), d)
			if err != nil || a.Status.GetCode() != 0 || len(a.Result.OutputFiles) != 1 {
				t.Errorf("%s: %v %v", g.name, err, a)
				return
			}
			g.first = a.Result.OutputFiles[0].Digest
			if a, err = r.copy(t.Context(), g.first); err != nil {
				t.Errorf("%s: %v", g.name, err)
				return
			}
			if a.Status.GetCode() != 0 {
				g.refusal = a.Status.Message
				return
			}
			g.copied = a.Result.OutputFiles[0].Digest
		})
	}
	all.Wait()
	return out
}

// copy has the farm copy a file.
func (r *remote) copy(ctx context.Context, file *repb.Digest) (*repb.ExecuteResponse, error) {
	root, err := r.put(ctx, &repb.Directory{Files: []*repb.FileNode{{Name: "in", Digest: file}}})
	if err != nil {
		return nil, err
	}
	command, err := r.put(ctx, &repb.Command{OutputPaths: []string{"out"}, Arguments: []string{"/bin/sh", "-c", "cat in in >out"}})
	if err != nil {
		return nil, err
	}
	d, err := r.put(ctx, &repb.Action{CommandDigest: command, InputRootDigest: root})
	if err != nil {
		return nil, err
	}
	return r.run(ctx, d)
}

// What gives another result each time is no forgery: clients go on with what they were given.
func TestRandomResultsAreGivenEarly(t *testing.T) {
	f := farmtest.New(t, "--private", "--early", "--workers", "4", "--coordinators", "3")
	r := dial(t, f.File().Endpoints[0])
	for i := range 12 { // alone, and in shifts
		command, err := r.put(t.Context(), &repb.Command{OutputPaths: []string{"out"}, Arguments: []string{"/bin/sh", "-c", fmt.Sprintf("date +%%N >out; : %d", i)}})
		if err != nil {
			t.Fatal(err)
		}
		d, err := r.put(t.Context(), &repb.Action{CommandDigest: command, InputRootDigest: r.root})
		if err != nil {
			t.Fatal(err)
		}
		a, err := r.run(t.Context(), d)
		if err != nil || a.Status.GetCode() != 0 || len(a.Result.OutputFiles) != 1 {
			t.Fatalf("%v %v", err, a)
		}
		if a, err = r.copy(t.Context(), a.Result.OutputFiles[0].Digest); err != nil || a.Status.GetCode() != 0 {
			t.Errorf("a copy of what differs each time: %v %v", err, a)
		}
	}
	if text := f.Cli(client.ExitUnverified, "confirm", "--key", filepath.Join(f.Dir, "keys", "local")); !strings.Contains(text, "differs from build to build") {
		t.Errorf("gavel confirm says %s", text)
	}
	f.Cli(client.ExitDone, "confirm", "--strict=false")
}

// Clients get results before the verdict. gavel confirm names exactly those that a worker forged, and
// what was built with them.
func TestForgedAnswersAreNamed(t *testing.T) {
	f := farmtest.New(t, "--private", "--early", "--workers", "8", "--coordinators", "3", "--misbehave", "8=forge")
	r := dial(t, f.File().Endpoints[0])
	key := filepath.Join(f.Dir, "keys", "local")
	forged := 0
	for round := 0; forged == 0 && round < 20; round++ {
		f.Cli(client.ExitDone, "worker", "reinstate", "worker-8") // it may have been caught before anybody had its result
		told := r.copies(t, round, 60)
		if t.Failed() {
			return
		}
		wrong, spoiled := map[string]bool{}, 0 // the commands' own texts name the actions; spoiled counts wrong copies
		for _, g := range told {
			right := cas.Of([]byte(g.name))
			twice := cas.Of([]byte(g.name + g.name))
			switch {
			case g.first.Hash != right.Hash:
				forged++
				wrong[g.name] = true
				if g.copied != nil {
					spoiled++
				}
				if g.copied == nil && !strings.Contains(g.refusal, "did not confirm") {
					t.Errorf("%s: a copy of a forged file was refused: %s", g.name, g.refusal)
				}
			case g.copied == nil:
				t.Errorf("%s: a copy was refused: %s", g.name, g.refusal)
			case g.copied.Hash != twice.Hash: // the copy itself was forged
				forged++
				spoiled++
			}
		}
		code, text, stderr := farmtest.Call(t.Context(), "confirm", "--farm", f.Dir, "--key", key, "--json")
		var found client.Confirmed
		if err := json.Unmarshal([]byte(text), &found); err != nil {
			t.Fatalf("%s%s: %v", text, stderr, err)
		}
		if want := min(len(found.Fallen), client.ExitFailed); code != want || !found.Early {
			t.Errorf("gavel confirm ends with %d, want %d: %s", code, want, text)
		}
		if i := slices.IndexFunc(told, func(g given) bool { return wrong[g.name] }); i >= 0 {
			refutes(t, f, "worker-8", told[i].first.Hash)
		}
		alone, copies := 0, 0
		for _, x := range found.Fallen {
			if strings.HasPrefix(x.Command[2], "cat ") { // if worker-8 has copied a forged file, it is named as forged itself
				copies++
			}
			if x.With != "" {
				continue
			}
			alone++
			name, _, _ := strings.Cut(strings.TrimPrefix(x.Command[2], "printf "), " ")
			delete(wrong, name)
			// Some are named that came after the verdict, so that nobody was given them. They are forged too.
			report := new(client.Report)
			f.Ask(report, "status", x.Build, "--key", key)
			if report.Winner != "worker-8" {
				t.Errorf("a result of %s fell, which is honest", report.Winner)
			}
		}
		if len(wrong) > 0 || alone < forged || copies < spoiled {
			t.Errorf("%d answers were forged and %d copies are wrong, %d and %d are named; not named are %v", forged, spoiled, alone, copies, wrong)
		}
	}
	if forged == 0 {
		t.Fatal("worker-8 never built any action first")
	}
	f.Audits()
	// Whoever builds again gets what holds.
	for _, g := range r.copies(t, 0, 60) {
		if g.first.Hash != cas.Of([]byte(g.name)).Hash && g.copied == nil {
			t.Errorf("%s is wrong again", g.name)
		}
	}
}
