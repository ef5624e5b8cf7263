//go:build linux

package attest_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/machineneeds"
	"gavel/internal/testkit/publictool"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/keys"
)

// The command with cosign, exactly as docs/spec/ATTESTATIONS.md has it, passes only what gavel verify passes.
func TestDocumentedCosignCommand(t *testing.T) {
	machineneeds.Root(t)
	doc, err := os.ReadFile("../../docs/spec/ATTESTATIONS.md")
	if err != nil {
		t.Fatal(err)
	}
	var commands []string
	for i, block := range strings.Split(string(doc), "```") {
		if i%2 == 1 && strings.Contains(block, "cosign verify") && strings.Contains(block, "summary.sigstore.json") {
			commands = append(commands, block)
		}
	}
	if len(commands) != 1 {
		t.Fatalf("the page has %d commands that check a summary with cosign, want 1", len(commands))
	}
	p, l := &place{t: t, dir: t.TempDir(), cosign: publictool.Path(t, "cosign")}, newTestLog(t)
	pub, signer := ed25519Key(t)
	pkix, err := keys.PKIX(pub)
	if err != nil {
		t.Fatal(err)
	}
	root, err := attest.TrustedRoot(l.origin, []attest.LogKey{{PKIX: l.pkix}})
	if err != nil {
		t.Fatal(err)
	}
	p.write("cluster.pub", keys.PEM(pkix))
	p.write("trusted_root.json", root)
	p.write("app", []byte("app"))
	const ends = "0000 exited 1\n0001 exited 0\n"
	shift := func(stated attest.Ends, name, content string) func(*attest.Summary) {
		return func(s *attest.Summary) {
			s.Ends, s.Subjects = stated, []attest.Subject{{Name: "ends", SHA256: sum(ends)}, {Name: name, SHA256: sum(content)}}
		}
	}
	for what, c := range map[string]struct {
		change func(*attest.Summary)
		passes bool
	}{
		"agreed":                              {func(*attest.Summary) {}, true},
		"judged, in the first form":           {func(s *attest.Summary) { s.Verdict, s.Form = build.Judged, attest.FormFirst }, true},
		"a row that succeeded":                {shift(ends, "outputs/0001/app", "app"), true},
		"another file":                        {func(s *attest.Summary) { s.Subjects[0].SHA256[0]++ }, false},
		"unsampled":                           {func(s *attest.Summary) { s.Verdict, s.Agreed = build.Unsampled, s.Agreed[:1] }, false},
		"contested":                           {func(s *attest.Summary) { s.Verdict = build.NonDeterministic }, false},
		"does not match the published digest": {func(s *attest.Summary) { s.Expected = []attest.Expectation{{Path: "app"}} }, false},
		"failed":                              {func(s *attest.Summary) { s.ExitCode = 1 }, false},
		"failed, in the first form":           {func(s *attest.Summary) { s.ExitCode, s.Form = 1, attest.FormFirst }, false},
		"killed, in the first form":           {func(s *attest.Summary) { s.Status, s.Signal, s.Form = build.StatusSignaled, 9, attest.FormFirst }, false},
		"a row that failed":                   {shift(ends, "outputs/0001/other", "other"), false},
		"a row that failed, in rules 8":       {shift("", "outputs/0000/app", "app"), false},
	} {
		s := stated(sampleSummary())
		s.Expected, s.Subjects = nil, []attest.Subject{{Name: "app", SHA256: sum("app")}}
		c.change(s)
		bundle, _ := l.logged(t, summaryStatement(t, s), pub, func(st []byte) []byte {
			sig, err := attest.Sign(st, signer)
			if err != nil {
				t.Fatal(err)
			}
			return sig
		})
		p.write("summary.sigstore.json", bundle)
		// A script under set -e must stop before its next line.
		script := "PATH=" + filepath.Dir(p.cosign) + ":/usr/bin:/bin" + commands[0] + "echo published"
		out, err := publictool.Offline(t, p.dir, "sh", "-ec", script)
		if (err == nil) != c.passes || strings.Contains(out, "Verified OK") != c.passes || strings.Contains(out, "published\n") != c.passes {
			t.Errorf("%s: %v, want it to pass: %t\n%s", what, err, c.passes, out)
		}
	}
}
