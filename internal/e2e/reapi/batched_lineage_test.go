package reapi

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/api/client"
	"gavel/cas"
	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
	"gavel/internal/testkit/farmtest"
)

// chains is a farm whose worker-1 forges. The account local runs single actions on it, and builds on their outputs
// with gavel submit.
type chains struct {
	*testing.T
	f      *farmtest.Farm
	key    string
	rounds int
}

// until runs actions until n answers fit, and returns these.
func (c *chains) until(r *remote, way string, n int, fits func(answered, []answered) bool) (found []answered) {
	c.Helper()
	for ; len(found) < n; c.rounds++ {
		if c.Failed() || c.rounds == 300 {
			c.Fatalf("%d of %d answers fit after %d rounds", len(found), n, c.rounds)
		}
		c.f.Cli(client.ExitDone, "worker", "reinstate", "worker-1")
		all := cell{workers: 5, way: way}.round(c.T, r, c.rounds)
		found = append(found, slices.DeleteFunc(slices.Clone(all), func(a answered) bool { return !fits(a, all) })...)
	}
	return found
}

// file writes the output of an answer.
func (c *chains) file(r *remote, a answered) string {
	c.Helper()
	read, err := r.blobs.BatchReadBlobs(c.Context(), &repb.BatchReadBlobsRequest{Digests: []*repb.Digest{a.result.OutputFiles[0].Digest}})
	if err != nil || len(read.Responses[0].Data) == 0 {
		c.Fatalf("reading the output of %s: %v %v", a.name, err, read)
	}
	path := filepath.Join(c.TempDir(), "in")
	if err := os.WriteFile(path, read.Responses[0].Data, 0o644); err != nil {
		c.Fatal(err)
	}
	return path
}

// wrap submits builds, each of which puts the file before it into brackets. It returns the last file and its build.
// Each build reads that file as `name`. The step before it has made it as "out". The name is part of the output:
// otherwise two chains would make the same file, and its proof could follow either.
func (c *chains) wrap(file, name string, times int) (string, *client.Report) {
	c.Helper()
	var report *client.Report
	for range times {
		content, err := os.ReadFile(file)
		if err != nil {
			c.Fatal(err)
		}
		script := `{ printf '["` + name + `","'; od -An -tx1 ` + name + ` | tr -d ' \n'; printf '"]'; } >next; mv next out`
		report = c.f.SubmitFiles(script, map[string]string{name: string(content)}, "--key", c.key).Report(client.ExitDone)
		to := c.TempDir()
		c.f.Cli(client.ExitDone, "download", report.Build, "--key", c.key, "-o", to)
		file = filepath.Join(to, "out")
	}
	return file, report
}

// says wants an exit status, and texts among all that a command prints.
func (c *chains) says(code int, args []string, texts ...string) {
	c.Helper()
	got, stdout, stderr := farmtest.Call(c.Context(), args...)
	if got != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(stdout+stderr, text) }) {
		c.Errorf("gavel %s ends with %d, want %d and %q:\n%s%s", strings.Join(args, " "), got, code, texts, stdout, stderr)
	}
}

func (c *chains) online(args ...string) []string { return append(args, "--farm", c.f.Dir) }

// unsampled returns the command that checks a proof offline, for a reader who accepts steps that nobody built again.
func (c *chains) unsampled(file, proof string, flags ...string) []string {
	return append([]string{"verify", file, "--proof", proof, "--farm", c.f.Dir, "--validators", "0"}, flags...)
}

// unsigned wants the farm to refuse the statement of a step, which a file or a build names.
func (c *chains) unsigned(step, why string) {
	c.Helper()
	c.says(client.ExitFailed, c.online("prove", step, "--statement", "--key", c.key), "refused to sign a statement", why)
}

// evidence downloads the attestations of a build, with the farm's newest status list.
func (c *chains) evidence(build string) string {
	dir := c.TempDir()
	c.f.Cli(client.ExitDone, "download", build, "--key", c.key, "--inputs", dir)
	return filepath.Join(dir, client.AttestationsDir)
}

// A file fails if a forgery is anywhere below it, however that came to light.
func TestForgeriesBelowAFile(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--private", "--early", "--coordinators", "1", "--workers", "5", "--misbehave", "1=forge")
	c := &chains{T: t, f: f, key: filepath.Join(f.Dir, "keys", "local")}
	early, sampling := dial(t, f.File().Endpoints[0]), dial(t, f.Proxy("--key", c.key, "--verify", "0.0001%"))
	forged := func(a answered, _ []answered) bool { return a.forged() }
	unsampled := c.until(sampling, "alone", 2, forged)
	refuted := c.until(early, "alone", 1, forged)[0]
	var neighbour answered
	row := c.until(sampling, "shift", 1, func(a answered, all []answered) bool {
		i := slices.IndexFunc(all, func(b answered) bool { return b.name != a.name && b.build() == a.build() })
		if i < 0 || a.forged() || neighbour.name != "" {
			return false
		}
		neighbour = all[i]
		return true
	})[0]
	for name, test := range map[string]func(*chains){
		"no forgery":   func(c *chains) { c.honest(c.file(sampling, row), row, neighbour) },
		"early answer": func(c *chains) { c.refuted(c.file(early, refuted), refuted) },
		"confirmed":    func(c *chains) { c.contradicted(c.file(sampling, unsampled[0]), unsampled[0]) },
		"challenged":   func(c *chains) { c.withdrawn(c.file(sampling, unsampled[1]), unsampled[1]) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			own := *f
			own.T = t
			test(&chains{T: t, f: &own, key: c.key})
		})
	}
}

// honest follows a file, which is JSON, through a build of gavel submit to a row of a shift.
func (c *chains) honest(input string, row, neighbour answered) {
	file, report := c.wrap(input, "out", 1)
	proof := filepath.Join(c.TempDir(), "proof")
	c.says(client.ExitUnverified, c.online("verify", file), "NOT verified (not built again): "+file, "steps: 2,", row.build()[:12], "gavel confirm")
	c.says(client.ExitDone, c.online("verify", file, "--strict=false"), "genuine, but not built again")
	c.says(client.ExitDone, c.online("verify", row.build(), "--key", c.key, "--strict=false"), "genuine, but not built again")
	c.says(client.ExitFailed, c.online("verify", file, "--key", c.f.Colleagues("strangers", "stranger")[0]), "another account built the file")
	c.says(client.ExitDone, []string{"verify", report.Summary, file, "--strict=false"}, "genuine, but not built again, and from a farm that you have not named", "graph.proof has 2 steps")
	c.says(client.ExitUnverified, c.online("verify", report.Summary, file), "NOT verified (not built again): "+file, "gavel confirm")
	c.says(client.ExitUsage, c.online("prove", file, "-o", file), "is not a proof")
	c.says(client.ExitUnverified, c.online("prove", file, "-o", proof), "is not written", "gavel confirm")
	c.says(client.ExitDone, c.online("prove", file, "-o", proof, "--validators", "0"), "includes the commands and the environment")
	raw, err := os.ReadFile(proof)
	if err != nil {
		c.Fatal(err)
	}
	p, err := lineage.Decode(raw)
	if err != nil {
		c.Fatal(err)
	}
	all := bytes.Join(p.Blobs, nil)
	for _, b := range p.Builds {
		all = slices.Concat(all, b.Summary, b.Transcript, b.Manifest)
	}
	if shows := func(a answered) bool { return bytes.Contains(all, []byte("printf "+a.name+" ")) }; !shows(row) || shows(neighbour) {
		c.Errorf("the proof shows the command of its own row: %t; that of another: %t", shows(row), shows(neighbour))
	}
	c.says(client.ExitDone, c.online("confirm", file), "confirmed, but its sources are not compared: "+file, "1 ran again")
	c.says(client.ExitDone, c.online("verify", file, "-v"), "verified, but its sources are not compared: "+file, "printf "+row.name+" ")
}

// refuted builds three steps on an early answer that did not hold. Each step renames its input, which hides no forgery.
func (c *chains) refuted(input string, a answered) {
	file, report := c.wrap(input, "renamed", 3)
	proof, named := filepath.Join(c.TempDir(), "proof"), []string{"NOT verified", "came only from step " + a.build()[:12], `"worker-1"`}
	c.says(client.ExitFailed, c.online("verify", file), named...)
	c.says(client.ExitFailed, c.online("verify", report.Build, "--key", c.key), named...)
	c.says(client.ExitFailed, c.online("confirm", file), named...)
	c.says(client.ExitFailed, c.online("prove", file, "-o", proof), named...)
	if _, err := os.Stat(proof); err == nil {
		c.Error("gavel prove has written the proof of a file that fails")
	}
	if c.gather(file, proof) {
		c.Error("the farm has signed a provenance for the file")
	}
	c.says(client.ExitFailed, []string{"verify", file, "--proof", proof}, named...)
	c.unsigned(input, "refuted")
	c.says(client.ExitFailed, []string{"verify", filepath.Join(c.evidence(report.Build), "summary.sigstore.json"), file}, named...)
}

// gather writes the proof of a file without a check. It reports whether the farm signs a provenance for the file.
func (c *chains) gather(file, proof string) (signed bool) {
	c.Helper()
	check := func(err error) {
		c.Helper()
		if err != nil {
			c.Fatal(err)
		}
	}
	content, err := os.ReadFile(file)
	check(err)
	sum := cas.Of(content).Sum()
	p, last, err := gather.File(c.Context(), c.f.Inquirer(c.key, 0).Farm, sum, gather.Options{})
	check(err)
	raw, err := lineage.Encode(p)
	check(err)
	check(os.WriteFile(proof, raw, 0o644))
	farm, err := client.ConnectKey(c.Context(), c.f.Dir, c.key)
	check(err)
	defer farm.Close()
	_, err = lineageclient.FetchProvenance(c.Context(), farm.Client, sum, last.Step, "")
	return err == nil
}

// contradicted builds on a forgery that nobody built again, until gavel confirm does. An earlier proof passes until
// the challenge that gavel confirm names.
func (c *chains) contradicted(input string, a answered) {
	file, _ := c.wrap(input, "out", 1)
	proof := filepath.Join(c.TempDir(), "proof")
	c.says(client.ExitDone, c.online("prove", file, "-o", proof, "--validators", "0"), "you accept one machine")
	c.says(client.ExitFailed, c.online("confirm", file), "NOT confirmed", client.ShortID(a.build()), "agree on another result: out has sha256:",
		"earlier still passes", "gavel challenge "+a.build())
	c.says(client.ExitFailed, c.online("verify", file), "came only from")
	c.unsigned(a.build(), "refuted")
	c.says(client.ExitDone, c.unsampled(file, proof, "--status", filepath.Join(c.evidence(a.build()), "status.json")))
	c.says(client.ExitFailed, c.online("challenge", a.build(), "--key", c.key), "withdrawn")
}

// withdrawn writes a proof, and then a challenge withdraws one of its steps.
func (c *chains) withdrawn(input string, a answered) {
	ofRenamed, _ := c.wrap(input, "renamed", 2)
	file, report := c.wrap(input, "out", 1)
	proof := filepath.Join(c.TempDir(), "proof")
	c.says(client.ExitDone, c.online("prove", file, "-o", proof, "--validators", "0"))
	c.says(client.ExitFailed, c.online("challenge", filepath.Join(c.evidence(a.build()), "summary.sigstore.json"), "--key", c.key), "withdrawn")
	c.says(client.ExitDone, c.unsampled(file, proof))
	var fresh []string
	farmtest.Eventually(c.T, func() bool { // the list follows the log
		fresh = c.unsampled(file, proof, "--status", filepath.Join(c.evidence(report.Build), "status.json"))
		code, _, _ := farmtest.Call(c.Context(), fresh...)
		return code != client.ExitDone
	}, "a fresh status list fails the file")
	c.says(client.ExitFailed, fresh, a.build()[:12], "withdrawn")
	c.says(client.ExitFailed, c.online("verify", file), a.build()[:12], "withdrawn")
	c.says(client.ExitFailed, c.online("verify", ofRenamed), a.build()[:12], "withdrawn")

	// The build's id and the library know it too, although no saved graph does.
	if err := os.Remove(filepath.Join(filepath.Dir(report.Summary), lineage.GraphFile)); err != nil {
		c.Fatal(err)
	}
	c.says(client.ExitFailed, c.online("verify", report.Build, file, "--key", c.key), a.build()[:12], "withdrawn")
	farm, err := client.ConnectKey(c.Context(), c.f.Dir, c.key)
	if err != nil {
		c.Fatal(err)
	}
	defer farm.Close()
	if r, err := farm.Verify(c.Context(), report, file); err != nil || r.Verified() || !strings.Contains(r.Failures[0], "withdrawn") {
		c.Errorf("Farm.Verify says %v, %v", r, err)
	}
	c.unsigned(a.build(), "withdrawn")
}
