package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"strings"
	"testing"

	"gavel/internal/farmdir"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/requirement"
	"gavel/internal/proof/webreport"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
	"gavel/verify/keys"
)

// A stranger started a farm, and sent its bundle with a file. --strict passed it, although it refused the proof of that file.
func TestAStrictCheckNeedsANamedFarm(t *testing.T) {
	f := prooftest.New(t)
	id := f.Alone(audittest.Script{Validators: 2, Priced: true}, prooftest.Task{In: prooftest.Files{"a.c": "a"}, Out: prooftest.Files{"app": "app"}})
	all := f.All()
	proof, err := lineage.Encode(check.Narrow(all, sha256.Sum256([]byte("app"))))
	if err != nil {
		t.Fatal(err)
	}
	b, cluster, other := all.Builds[0], fmt.Sprintf("%x", f.World.Cluster), strings.Repeat("1", 64)
	sent := map[string]string{
		"app": "app", "app.proof": string(proof), dossier.FileSummary: string(b.Summary), dossier.FileTranscript: string(b.Transcript),
		dossier.FileManifest: string(b.Manifest), dossier.FileGenesis: string(all.Genesis), dossier.FileStatus: string(all.Status),
		dossier.FileClusterKey: string(keys.PEM(f.World.ClusterKey.PKIX)),
	}
	t.Chdir(t.TempDir())
	files.Write(t, ".", sent)
	files.Write(t, ".", map[string]string{
		"lax.json":     `{"type": "gavel.policy/v1", "simulated": true, "min_validators": 1}`,
		"farm.json":    fmt.Sprintf(`{"type": "gavel.policy/v1", "simulated": true, "clusters": ["%x"]}`, build.AccountID(f.World.ClusterKey.PKIX)),
		"another.json": fmt.Sprintf(`{"type": "gavel.policy/v1", "simulated": true, "clusters": [%q]}`, other),
	})
	dir := farmdir.Dir("farm") // it came with the file too
	files.Write(t, ".", map[string]string{dir.Genesis(): string(all.Genesis), dir.File(): "{}"})
	files.Write(t, ".", map[string]string{farmdir.Dir("127.0.0.1:1").Genesis(): string(all.Genesis)}) // and so did this
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME"} {
		t.Setenv(name, t.TempDir())
	}

	const unnamed = "anybody can start a farm. Set GAVEL_CLUSTER"
	for _, c := range []struct {
		flags, variable string
		refusal         string // empty if the file passes
	}{
		{"", "", unnamed},
		{"--cluster " + cluster, "", ""},
		{"--cluster " + other, "", "another farm"},
		{"--genesis genesis", "", ""},
		{"--policy farm.json", "", ""},
		{"--policy another.json", "", "clusters"},
		{"--policy lax.json", "", "the policy names no farm"},
		{"--policy lax.json", "GAVEL_FARM=farm", "the policy names no farm"},
		{"--key " + dossier.FileClusterKey, "", ""},
		{"--with .", "", unnamed},
		{"", "GAVEL_FARM=farm", ""},
		{"", "GAVEL_FARM=127.0.0.1:1", unnamed},
		{"", "GAVEL_CLUSTER=" + cluster, ""},
		{"", "GAVEL_CLUSTER=" + other, "belongs to another farm than cluster 111111111111"},
	} {
		for _, name := range []string{"GAVEL_FARM", "GAVEL_CLUSTER", "GAVEL_KEY"} {
			t.Setenv(name, "")
		}
		if name, value, set := strings.Cut(c.variable, "="); set {
			t.Setenv(name, value)
		}
		lines := []string{"gavel FLAGS " + dossier.FileSummary + " app", "gavel-verify bundle FLAGS " + dossier.FileSummary + " app"}
		if !strings.HasPrefix(c.flags, "--key") && !strings.HasPrefix(c.flags, "--with") {
			lines = append(lines, "gavel FLAGS app --proof app.proof", "gavel-verify FLAGS app --proof app.proof")
		}
		for _, line := range lines {
			args := strings.Fields(strings.Replace(line, "FLAGS", c.flags, 1))
			var status int
			var said string
			want := c.refusal
			if args[0] == "gavel" {
				status, said = verify(t, args[1:]...)
			} else {
				var out strings.Builder
				status = run(t.Context(), args[1:], &out, &out, false)
				said = out.String()
			}
			if want == "" && status != exitGood || want != "" && (status == exitGood || !strings.Contains(said, want)) {
				t.Errorf("%s %v ends with %d, want the refusal %q:\n%s", c.variable, args, status, want, said)
			}
		}
	}

	for named, want := range map[string]bool{"": false, cluster: true} {
		r, err := (&dossier.Request{Bundle: dossier.FileSummary, File: "app", Cluster: named}).Check(t.Context())
		if err != nil || !r.Genuine() || r.Verified() != want {
			t.Errorf("with the cluster %q, package dossier gives %+v, %v", named, r, err)
		}
	}

	parts := map[string]io.ReaderAt{}
	for name, content := range sent {
		parts[name] = strings.NewReader(content)
	}
	for _, c := range []struct {
		given dossier.Given
		want  requirement.Verdict
	}{
		{dossier.Given{Bundle: dossier.FileSummary}, requirement.Unconfirmed},
		{dossier.Given{Bundle: dossier.FileSummary, Key: dossier.FileClusterKey}, requirement.Unconfirmed},
		{dossier.Given{Bundle: "app.proof"}, requirement.Unconfirmed},
		{dossier.Given{Bundle: dossier.FileSummary, Cluster: &f.World.Cluster}, requirement.Verified},
		{dossier.Given{Bundle: dossier.FileSummary, Build: &id}, requirement.Verified}, // the page has asked the reader's farm
	} {
		g := c.given
		g.Parts = parts
		g.File = strings.NewReader("app")
		if a, err := webreport.Check(&g); err != nil || a.Verdict != c.want {
			t.Errorf("for %+v the page gives %+v, %v, want %s", c.given, a, err, c.want)
		}
	}
}
