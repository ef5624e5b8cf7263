package dossier_test

import (
	"crypto/sha256"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/dossier"
	"gavel/verify/keys"
	"gavel/verify/logleaves"
	"gavel/verify/policy"
)

func TestOnlyRebuiltFilesAreCalledVerified(t *testing.T) {
	l, seen := books(t), map[string]int{}
	for _, b := range l.built {
		want := "NOT verified"
		switch v := b.transcript.Build.Verdict; {
		case b.manifest.Status != build.StatusExited || b.manifest.ExitCode != 0:
		case v == build.Unsampled:
			want = "genuine, but not built again"
		case v == build.Agreed || v == build.Judged:
			want = "verified"
		}
		f := l.dossier(t, b)
		r, err := dossier.Check(f, l.trust())
		check(t, err)
		if r.Level == "FAILED" { // also for an output that does not match the published digest
			want = "NOT verified"
		}
		seen[want]++
		if gravest(r) != want || r.Confirmed() != (want == "verified") {
			t.Errorf("%v, %s: %q, want %q", b.transcript.Build.Verdict, r.Level, r.Headline(), want)
		}
		if len(f.Provenances) == 0 {
			continue
		}
		want = "genuine, but only its signer's word"
		if b.manifest.Status != build.StatusExited || b.manifest.ExitCode != 0 {
			want = "genuine, but left by a failed command"
		}
		r, err = dossier.Check(&dossier.Files{Artifact: f.Artifact, Bundle: f.Provenances[0]}, &dossier.Trust{Key: signerOf(l, b, 0)})
		check(t, err)
		seen[want]++
		if !strings.HasPrefix(r.Headline(), want+", and from a farm that you have not named") || !r.Assurance.OwnTools || r.Count.Machines != 1 {
			t.Errorf("a provenance alone: %q, want %q: %+v", r.Headline(), want, r.Assurance)
		}
	}
	if len(seen) != 5 {
		t.Errorf("the world has too few cases: %v", seen)
	}
}

// A worker's key is in the transcript, and may sign a provenance. Its summary is not the cluster's.
func TestOnlyTheClusterSignsSummaries(t *testing.T) {
	l := books(t)
	b := l.agreed(t)
	f := l.dossier(t, b)
	statement, _ := l.statement(t, b, b.leaves-1)
	s, err := attest.ParseSummary(statement)
	check(t, err)
	never := sha256.Sum256([]byte("never built"))
	s.Subjects = []attest.Subject{{Name: "out", SHA256: never}}
	statement, err = s.Statement()
	check(t, err)
	worker := l.world.Worker(b.transcript.Build.Attempts[b.transcript.Build.Agreeing()[0]].Worker)
	sig, err := worker.Sign(attest.Payload(statement))
	check(t, err)
	pub, err := keys.ParsePKIX(worker.PKIX)
	check(t, err)
	forged, err := attest.Assemble(statement, sig, pub)
	check(t, err)
	for _, key := range [][]byte{nil, worker.PKIX} {
		trust := l.trust()
		trust.Key = key
		r, err := dossier.Check(&dossier.Files{Artifact: never, Bundle: forged, Transcript: f.Transcript, Status: f.Status}, trust)
		check(t, err)
		if r.Headline() != "NOT verified" || !said(r.Failures, "is not the cluster's") {
			t.Errorf("key named %t: %s: %q", key != nil, r.Headline(), r.Failures)
		}
	}
}

func TestStrictDemandsAWholeDossier(t *testing.T) {
	l := books(t)
	b := l.agreed(t)
	for lacks, take := range map[string]func(*dossier.Files, *dossier.Trust){
		"":            func(*dossier.Files, *dossier.Trust) {},
		"genesis":     func(_ *dossier.Files, t *dossier.Trust) { t.Genesis, t.Key = nil, l.world.ClusterKey.PKIX },
		"status.json": func(f *dossier.Files, _ *dossier.Trust) { f.Status = nil },
		"transcript":  func(f *dossier.Files, _ *dossier.Trust) { f.Transcript = nil },
		"manifest":    func(f *dossier.Files, _ *dossier.Trust) { f.Manifest = nil },
		"log entry":   func(f *dossier.Files, _ *dossier.Trust) { f.Bundle = unlogged(t, l, b) },
	} {
		f, trust := l.dossier(t, b), l.trust()
		take(f, trust)
		r, err := dossier.Check(f, trust)
		check(t, err)
		if (gravest(r) == "verified") != (lacks == "") || r.Confirmed() != (lacks == "") || !strings.Contains(r.Assurance.Lacks, lacks) {
			t.Errorf("without %q: %s, and it lacks %q", lacks, r.Headline(), r.Assurance.Lacks)
		}
	}
}

// summarised is a directory with a summary that the cluster has signed, and what a test adds.
type summarised struct {
	t   *testing.T
	dir string
}

func (d summarised) put(name, content string) string {
	path := filepath.Join(d.dir, name)
	check(d.t, os.MkdirAll(filepath.Dir(path), 0o755))
	check(d.t, os.WriteFile(path, []byte(content), 0o644))
	return path
}

// summarise signs the summary of an agreed build whose result has these files, in pairs of path and content.
// The first is the shift's ends, if there is one. change may be nil.
func summarise(t *testing.T, rules build.Rules, change func(*attest.Summary), files ...string) summarised {
	l, d := books(t), summarised{t, t.TempDir()}
	b := l.agreed(t)
	m, record := &build.Manifest{Status: build.StatusExited}, *b.transcript
	for i := 0; i < len(files); i += 2 {
		m.Outputs = append(m.Outputs, build.Output{Path: files[i], Type: build.OutputFile, Digest: sha256.Sum256([]byte(files[i+1]))})
	}
	record.Build.Rules, record.Build.Terms.Expect = rules, nil
	s := (&logleaves.Certified{Item: &raftfsm.CertifiedItem{}, Transcript: &record, Manifest: m, Ends: attest.Ends(files[1])}).Summary(nil, nil)
	if change != nil {
		change(s)
	}
	statement, err := s.Statement()
	check(t, err)
	sig, err := l.world.ClusterKey.Sign(attest.Payload(statement))
	check(t, err)
	pub, err := keys.ParsePKIX(l.world.ClusterKey.PKIX)
	check(t, err)
	bundle, err := attest.Assemble(statement, sig, pub)
	check(t, err)
	d.put(dossier.FileSummary, string(bundle))
	d.put(dossier.FileManifest, string(m.Bytes()))
	d.put(dossier.FileClusterKey, string(keys.PEM(l.world.ClusterKey.PKIX)))
	return d
}

// says checks a file with and without --strict, and returns the report without. A file that would be
// verified is only genuine here, and --strict refuses it, because the directory has no genesis.
func (d summarised) says(file, want string) *dossier.Report {
	d.t.Helper()
	request := dossier.Request{Bundle: filepath.Join(d.dir, dossier.FileSummary), Key: filepath.Join(d.dir, dossier.FileClusterKey), File: file, Lax: true}
	r, err := request.Check(d.t.Context())
	check(d.t, err)
	request.Lax = false
	strict, err := request.Check(d.t.Context())
	check(d.t, err)
	sound := want == "verified"
	if sound {
		want = "genuine, but its record is not complete"
	}
	if gravest(r) != want || strict.Verified() || sound && !said(strict.Failures, "the farm's genesis is missing") {
		d.t.Errorf("%s: %q, want %q; with --strict %q\n%s", filepath.Base(file), r.Headline(), want, strict.Failures, r)
	}
	return r
}

func TestRowsOfAShift(t *testing.T) {
	const (
		ends    = "0000 exited 3\n0001 exited 0\n0002 signaled 9\n0003 missing-output 0\n"
		left    = "genuine, but left by a failed command"
		perhaps = "genuine, but perhaps left by a failed command"
	)
	files := []string{"ends", ends, "outputs/0000/a", "exited", "outputs/0000/b", "both", "outputs/0001/a", "good", "outputs/0001/b", "both", "outputs/0002/a", "killed", "outputs/0003/a", "incomplete"}
	decided := func(d summarised, below string) {
		t.Helper()
		for content, want := range map[string]string{"exited": left, "killed": left, "incomplete": left, "good": "verified", "both": "verified", "foreign": "NOT verified"} {
			d.says(d.put(below+content, content), want)
		}
	}
	d := summarise(t, build.NewestRules, nil, files...)
	decided(d, "")
	d.put(dossier.FileManifest, string((&build.Manifest{Status: build.StatusExited, Outputs: []build.Output{
		{Path: "ends", Type: build.OutputFile, Digest: sha256.Sum256([]byte(ends))},
		{Path: "outputs/0001/a", Type: build.OutputFile, Digest: sha256.Sum256([]byte("forged"))},
	}}).Bytes()))
	d.says(d.put("forged", "forged"), "NOT verified")
	d.says(d.put("exited", "exited"), "NOT verified") // it is no subject

	d = summarise(t, build.RulesGuarded, nil, files...)
	d.says(d.put("good", "good"), perhaps)
	d.put(dossier.FileEnds, strings.Replace(ends, "exited 3", "exited 0", 1))
	d.says(d.put("exited", "exited"), perhaps)
	d.put("out/ends", ends)
	decided(d, "out/outputs/0000/")
	d.put(dossier.FileEnds, ends)
	decided(d, "")

	for _, rules := range []build.Rules{build.RulesGuarded, build.NewestRules} { // the digest shows that no row failed
		d = summarise(t, rules, nil, "ends", "0000 exited 0\n0001 exited 0\n", "outputs/0001/a", "good")
		d.says(d.put("good", "good"), "verified")
	}
}

func TestReportNamesTheTools(t *testing.T) {
	image := "sha256:" + strings.Repeat("ab", 32)
	for _, platform := range []string{"host", image} {
		d := summarise(t, build.NewestRules, func(s *attest.Summary) { s.Platform = platform }, "app", "x")
		r := d.says(d.put("app", "x"), "verified")
		raw, err := json.Marshal(r)
		check(t, err)
		if own := platform == "host"; said(r.NotProven, "own tools") != own || said(r.Claimed, image) == own || strings.Contains(string(raw), `"own_tools":true`) != own {
			t.Errorf("built in %s:\n%s%s", platform, r, raw)
		}
	}
}

func TestReportNamesSharedMachines(t *testing.T) {
	for _, c := range []struct {
		hosts    [3]build.Host
		machines int
		says     string
		rebuilds int // that a policy counts
	}{
		{[3]build.Host{1, 1, 1}, 1, "3 of the 3 workers that got this result share one machine", 0},
		{[3]build.Host{1, 2, 1}, 2, "2 of the 3 workers that got this result share one machine", 1},
		{[3]build.Host{0, 2, 2}, 0, "2 of the 3 workers that got this result share one machine", 1},
		{[3]build.Host{1, 2, 3}, 3, "each worker names a different machine, but nobody can check that", 2},
		{[3]build.Host{}, 0, "3 of 3 did not say where they ran", 2},
	} {
		d := summarise(t, build.NewestRules, func(s *attest.Summary) {
			s.Simulated, s.Agreed = false, s.Agreed[:3]
			for i, host := range c.hosts {
				s.Agreed[i].Host = host
			}
		}, "app", "x")
		file := d.put("app", "x")
		r := d.says(file, "verified")
		if !strings.Contains(r.String(), c.says) || r.Assurance.Machines != c.machines || said(r.Proven, "independent") {
			t.Errorf("hosts %v: %d machines, want %d and %q:\n%s", c.hosts, r.Assurance.Machines, c.machines, c.says, r)
		}
		for _, p := range []policy.Policy{{MinValidators: 1}, {MinValidators: 2}, {MinValidators: 2, Simulated: true}} {
			r := d.says(file, "verified")
			r.Hold(&p, made(t, books(t)))
			if r.Verified() != (p.MinValidators <= c.rebuilds) { // simulated allows only trial farms
				t.Errorf("hosts %v, policy %+v: %q", c.hosts, p, r.Failures)
			}
		}
	}
}

// gravest returns a report's headline up to its first caveat. It leaves out the caveats that every bundle has without its
// graph and its sources.
func gravest(r *dossier.Report) string {
	first, _, _ := strings.Cut(r.Headline(), ", and ")
	return strings.TrimSuffix(first, ", but only the last step is counted")
}
