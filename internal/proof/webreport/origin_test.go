package webreport

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/requirement"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/dossier"
	"gavel/verify/keys"
)

type (
	files = prooftest.Files
	task  = prooftest.Task
)

func given(bundle, file string, parts map[string][]byte) *dossier.Given {
	g := &dossier.Given{Bundle: bundle, File: strings.NewReader(file), Parts: map[string]io.ReaderAt{}}
	for name, content := range parts {
		g.Parts[name] = bytes.NewReader(content)
	}
	return g
}

func proofOf(t *testing.T, all *lineage.Proof, file string) *dossier.Given {
	raw, err := lineage.Encode(check.Narrow(all, sha256.Sum256([]byte(file))))
	if err != nil {
		t.Fatal(err)
	}
	return named(all, given("proof", file, map[string][]byte{"proof": raw}))
}

// named enters the id of the proof's farm.
func named(all *lineage.Proof, g *dossier.Given) *dossier.Given {
	genesis, err := dossier.ReadGenesis(all.Genesis)
	if err != nil {
		panic(err)
	}
	g.Cluster = new(genesis.Digest())
	return g
}

func bundleOf(all *lineage.Proof, id build.ID, file string) *dossier.Given {
	b := all.Builds[slices.IndexFunc(all.Builds, func(b lineage.Build) bool { return b.ID == id })]
	return named(all, given(dossier.FileSummary, file, map[string][]byte{
		dossier.FileSummary: b.Summary, dossier.FileTranscript: b.Transcript, dossier.FileManifest: b.Manifest,
		dossier.FileGenesis: all.Genesis, dossier.FileStatus: all.Status,
	}))
}

func ends(t *testing.T, name string, g *dossier.Given, want Ending, says string) *Answer {
	t.Helper()
	a, err := Check(g)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	if text := a.Title + "\n" + strings.Join(a.Lines, "\n"); a.Ending != want || !strings.Contains(text, says) {
		t.Errorf("%s ends as %s, want %s and %q:\n%s\n%s", name, a.Ending, want, says, text, a.Report)
	}
	return a
}

func TestEndings(t *testing.T) {
	f, checked := prooftest.New(t), audittest.Script{Validators: 2, Priced: true}
	makes := func(content string) task {
		return task{In: files{"main.c": "for " + content}, Out: files{"out": content}}
	}
	failing, flaky, forged := makes("failed"), makes("flaky"), makes("honest")
	failing.Exit, flaky.Flaky, forged.Forged = 3, true, files{"out": "forged"}
	row := makes("failed row")
	row.Exit = 1
	shift := f.Shift(checked, false, makes("good row"), row)
	ids := map[string]build.ID{
		"good": f.Alone(checked, makes("good")), "failed": f.Alone(checked, failing), "flaky": f.Alone(checked, flaky),
		"honest": f.Alone(checked, forged), "withdrawn": f.Alone(checked, makes("withdrawn")),
		"unsampled": f.Alone(audittest.Script{}, makes("unsampled")), "good row": shift, "failed row": shift,
		"": f.Alone(checked, makes("")),
	}
	fromFailed := f.Alone(checked, task{In: files{"bazel-out/a.o": "failed"}, Out: files{"bazel-out/b": "from failed"}})
	fromLocal := f.Alone(checked, task{In: files{"bazel-out/a.o": "local"}, Out: files{"bazel-out/b": "from local"}})
	if _, err := f.World.Challenge(ids["withdrawn"], audittest.FindsOther); err != nil {
		t.Fatal(err)
	}
	all := f.All()
	for _, c := range []struct {
		file string
		want Ending
		says string
	}{
		{"good", Genuine, "The count is 3 machines of"},
		{"good row", Genuine, "The count is 3 machines of"},
		{"honest", Genuine, "the farm rejected it"},
		{"unsampled", Rejected, "Not verified: not built again"},
		{"", Unconfirmed, "no bytes"},
		{"failed", Failed, " 3."},
		{"failed row", Failed, "failed build"},
		{"from failed", Failed, "failed build"},
		{"flaky", Rejected, "does not reproduce"},
		{"withdrawn", Rejected, "Withdrawn"},
		{"from local", Rejected, "not explained"},
		{"forged", Tampered, "refuted"},
	} {
		ends(t, "the proof of "+c.file, proofOf(t, all, c.file), c.want, c.says)
		if id, ok := ids[c.file]; ok {
			if c.want == Genuine { // only its last step is counted
				c.want = Unconfirmed
			}
			ends(t, "the bundle of "+c.file, bundleOf(all, id, c.file), c.want, c.says)
		}
	}
	whole := bundleOf(all, shift, "")
	whole.File = nil
	ends(t, "a whole shift", whole, Failed, "1 of its 2 commands")

	// Whoever hands over a record can leave out the part that contradicts it.
	for file, part := range map[string]string{"withdrawn": dossier.FileStatus, "good": dossier.FileTranscript} {
		g := bundleOf(all, ids[file], file)
		delete(g.Parts, part)
		ends(t, file+" without "+part, g, Rejected, part)
	}
	another := bundleOf(all, ids["failed"], "failed")
	another.Build = new(ids["good"])
	ends(t, "the record of another build", another, Tampered, "not for build")

	// The public record of the last step does not show that an input came from a failed command.
	if a, err := OfPublicRecord(bundleOf(all, fromFailed, "from failed")); err != nil || a.Verdict != requirement.Unconfirmed {
		t.Errorf("the public record of a file from a failed step gives %+v, %v", a, err)
	}

	// The steps beside a bundle count, as for gavel verify.
	withGraph := func(id build.ID, file string) *dossier.Given {
		g := bundleOf(all, id, file)
		g.Parts[lineage.GraphFile] = proofOf(t, all, file).Parts["proof"]
		return g
	}
	ends(t, "an input of a failed step", withGraph(fromFailed, "from failed"), Failed, "failed build")
	g := withGraph(fromLocal, "from local")
	ends(t, "an input of no step", g, Rejected, "an input is not explained")
	g.File, g.Parts[lineage.GraphFile] = strings.NewReader("from local"), strings.NewReader("no proof")
	ends(t, "a broken graph", g, Tampered, lineage.GraphFile)

	// A changed record of a failed build is not a genuine one.
	for _, file := range []string{"good", "failed"} {
		changed := *all
		changed.Builds = slices.Clone(all.Builds)
		for i := range changed.Builds {
			b := &changed.Builds[i]
			b.Transcript = slices.Clone(b.Transcript)
			b.Transcript[len(b.Transcript)/2] ^= 1
		}
		for i, of := range []func(*lineage.Proof) *dossier.Given{
			func(p *lineage.Proof) *dossier.Given { return proofOf(t, p, file) },
			func(p *lineage.Proof) *dossier.Given { return bundleOf(p, ids[file], file) },
		} {
			name, otherFile, otherFarm := fmt.Sprint(file, i), of(all), of(all)
			otherFile.File, otherFarm.Cluster = strings.NewReader("changed"), &dossier.ID{1}
			for g, want := range map[*dossier.Given]Ending{of(&changed): Tampered, otherFile: Tampered, otherFarm: Rejected} {
				if a := ends(t, name, g, want, "Do not use the file"); a.Nodes != nil {
					t.Errorf("%s: bad evidence has a graph", name)
				}
			}
		}
	}
}

// The page compared headlines as text, so a new caveat gave a garbled title, or none.
func TestTheTitleHasTheCaveatsOfTheTerminal(t *testing.T) {
	f := prooftest.New(t)
	ids := map[string]build.ID{}
	for file, script := range map[string]audittest.Script{"good": {Validators: 2, Priced: true}, "": {Validators: 2, Priced: true}, "unsampled": {}} {
		ids[file] = f.Alone(script, task{In: files{"a.c": "for " + file}, Out: files{"out": file}})
	}
	all := f.All()
	for file, id := range ids {
		for _, cluster := range []*dossier.ID{nil, &f.World.Cluster} {
			sum := sha256.Sum256([]byte(file))
			first := check.Proof(check.Narrow(all, sum), sum, check.Options{Cluster: cluster}).Headline()
			want := strings.NewReplacer("verified", "Genuine", "NOT verified (", "Not verified: ", ")", "").Replace(first)
			bundle := bundleOf(all, id, file)
			bundle.Parts[lineage.GraphFile] = proofOf(t, all, file).Parts["proof"]
			for _, g := range []*dossier.Given{proofOf(t, all, file), bundle} {
				g.Cluster = cluster
				a, err := Check(g)
				if err != nil || a.Title != want || (a.Ending == Genuine) != (first == "verified, but its sources are not compared") || !strings.HasPrefix(a.Lines[0], "The count is ") {
					t.Errorf("%s of %q gives %+v, %v, but the terminal says %q", g.Bundle, file, a, err, first)
				}
			}
		}
	}
}

func TestEveryWayOfCheckingDemandsTheCount(t *testing.T) {
	f := prooftest.New(t)
	f.Alone(audittest.Script{Validators: 1}, task{In: files{"a.c": "a"}, Out: files{"bazel-out/a.o": "object"}})
	id := f.Alone(audittest.Script{Validators: 2, Priced: true}, task{In: files{"bazel-out/a.o": "object"}, Out: files{"bazel-out/app": "app"}})
	all := f.All()
	proof := func() *dossier.Given { return proofOf(t, all, "app") }
	bundle := func() *dossier.Given { return bundleOf(all, id, "app") }
	for name, c := range map[string]struct {
		given      func() *dossier.Given
		check      func(*dossier.Given) (*Answer, error)
		validators int // of the weakest step that this way sees
		passes     Ending
	}{
		"a proof":  {proof, Check, 1, Unconfirmed},
		"a bundle": {bundle, Check, 2, Unconfirmed}, // only its last step is counted
		"a bundle with its graph": {bundle, func(g *dossier.Given) (*Answer, error) {
			g.Parts[lineage.GraphFile] = proof().Parts["proof"]
			return Check(g)
		}, 1, Unconfirmed},
		"the farm's proof": {proof, func(g *dossier.Given) (*Answer, error) {
			g.Cluster = nil
			return OfProof(g, sha256.Sum256([]byte("app")))
		}, 1, Unconfirmed},
		"the farm's record of a build": {bundle, func(g *dossier.Given) (*Answer, error) {
			g.Cluster, g.Build = nil, &id
			return Check(g)
		}, 2, Unconfirmed},
	} {
		for demand, want := range map[int]Ending{c.validators: c.passes, c.validators + 1: Rejected} {
			g := c.given()
			g.Validators = demand
			a, err := c.check(g)
			if err != nil || a.Ending != want || strings.Contains(a.Title, "too few machines") != (want == Rejected) ||
				!strings.Contains(a.Lines[0], fmt.Sprint(c.validators+1, " machines of")) {
				t.Errorf("%s with %d validators gives %+v, %v, want %s", name, demand, a, err, want)
			}
		}
	}
	for _, g := range []*dossier.Given{proof(), bundle()} {
		g.Validators, g.File = 9, strings.NewReader("changed")
		ends(t, "a changed file with too few validators", g, Tampered, "Do not use the file")
	}
}

func TestParseValidators(t *testing.T) {
	const bad = -2
	for text, want := range map[string]int{"": 0, "0": dossier.NoValidators, "3": 3, "65535": 65535, "65536": bad, "-1": bad, "+1": bad, "2.5": bad, "two": bad} {
		if got, err := ParseValidators(text); (err != nil) != (want == bad) || err == nil && got != want {
			t.Errorf("%q gives %d, %v", text, got, err)
		}
	}
}

// The page has no farm's directory. So a trial farm is the reader's own only if it serves the evidence on her machine.
func TestATrialFarmIsOneMachineUnlessItRunsOnTheReadersMachine(t *testing.T) {
	f := prooftest.NewTrial(t)
	f.Alone(audittest.Script{Validators: 2, Priced: true}, task{In: files{"a.c": "1"}, Out: files{"out": "app"}})
	for address, want := range map[string]requirement.Verdict{
		"http://127.0.0.1:7301/": requirement.Verified, "http://[::1]/": requirement.Verified, "http://localhost:7301/": requirement.Verified,
		"https://farm.example/": requirement.Unconfirmed, "http://127.0.0.1.example/": requirement.Unconfirmed, "http://localhost@farm.example/": requirement.Unconfirmed,
	} {
		g := proofOf(t, f.All(), "app")
		g.OnThisMachine = OnThisMachine(address)
		ends(t, "a dropped proof", g, Rejected, "one computer made all runs")
		if a := must(OfProof(g, sha256.Sum256([]byte("app")))); a.Verdict != want {
			t.Errorf("the proof from %s is %s, want %s", address, a.Verdict, want)
		}
	}
}

func TestAWorkersBundleWithoutItsSignerIsIncomplete(t *testing.T) {
	f := prooftest.New(t)
	f.Alone(audittest.Script{Validators: 2, Priced: true}, task{In: files{"a.c": "1"}, Out: files{"out": "good"}})
	all := f.All()
	b := &all.Builds[0]
	record := prooftest.Transcript(b)
	run := &record.Build.Attempts[0]
	worker, _ := record.Party(run.Worker)
	statement, unstated := f.World.Provenance(&record.Build, run).Statement()
	key, unparsed := keys.ParsePKIX(worker.Key)
	bundle, err := attest.Assemble(statement, run.Opening.Signature[:], key)
	if err := errors.Join(unstated, unparsed, err); err != nil {
		t.Fatal(err)
	}
	const name = "worker" + dossier.BundleSuffix
	parts := map[string][]byte{name: bundle, dossier.FileGenesis: all.Genesis}
	ends(t, "with the genesis", given(name, "good", parts), Rejected, "not complete")
	parts[dossier.FileTranscript] = b.Transcript
	ends(t, "with the transcript", given(name, "good", parts), Rejected, "not complete")
	ends(t, "another file", given(name, "changed", parts), Tampered, "Do not use the file")
}

func TestGraph(t *testing.T) {
	f := prooftest.New(t)
	f.Shift(audittest.Script{Validators: 2, Priced: true}, false,
		task{In: files{"gen.py": "g", ".git/HEAD": "h"}, Out: files{"bazel-out/a.h": "H"}},
		task{In: files{"a.c": "a", "bazel-out/a.h": "H"}, Out: files{"bazel-out/a.o": "A", "bazel-out/a.d": "a longer file"}},
		task{In: files{"data\x1b": "copied"}, Out: files{"bazel-out/copy": "copied"}}, // its input and its output are a cycle
		task{In: files{"bazel-out/a.o": "A", "bazel-out/a.h": "H", "data\x1b": "copied"}, Out: files{"bazel-out/app": "app"}})
	a := ends(t, "app", proofOf(t, f.All(), "app"), Genuine, "in 3 steps")
	var got []string
	for _, n := range a.Nodes {
		got = append(got, fmt.Sprintf("%s level %d needs %v leaves %d workers %d: %s", n.Output, n.Level, n.Needs, n.Leaves, len(n.Workers), n.Command))
	}
	want := []string{
		"bazel-out/app level 0 needs [1 2] leaves 1 workers 3: make bazel-out/app",
		"bazel-out/a.h level 2 needs [] leaves 2 workers 3: make bazel-out/a.h",
		"bazel-out/a.o level 1 needs [1] leaves 1 workers 3: make bazel-out/a.d bazel-out/a.o",
	}
	if !slices.Equal(got, want) || !slices.Equal(a.Sources.Names, []string{`"data\x1b"`, "a.c", "gen.py", ".git/HEAD"}) {
		t.Errorf("the graph is\n%s\nfrom %q", strings.Join(got, "\n"), a.Sources.Names)
	}
}
