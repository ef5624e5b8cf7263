package provenance

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"reflect"
	"strings"
	"testing"

	"github.com/sigstore/sigstore/pkg/signature"

	"gavel/internal/assurance"
	"gavel/internal/proof/cirun"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/keys"
	"gavel/verify/logleaves"
)

var app = sha256.Sum256([]byte("app"))

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

type key struct{ ed25519.PrivateKey }

func newKey(seed byte) key { return key{ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, 32))} }

func (k key) pkix() []byte { return must(keys.PKIX(k.Public())) }

func (k key) bundle(statement []byte) []byte {
	return must(attest.Assemble(statement, must(attest.Sign(statement, must(signature.LoadED25519Signer(k.PrivateKey)))), k.Public()))
}

func sample() (*raftfsm.Genesis, *Facts, *Job) {
	g := &raftfsm.Genesis{ClusterKey: newKey(1).pkix()}
	f := &Facts{
		Of: &attest.Provenance{
			Cluster: g.Digest(), Build: build.ID{2}, Action: attest.Digest{SHA256: build.ID{3}}, Platform: "host",
			Argv: []string{"cc", "main.c"}, Env: []attest.EnvVar{{Name: "A", Value: "1"}}, Outputs: []string{"app"},
			Result: &build.Manifest{Status: build.StatusExited, Outputs: []build.Output{{Path: "app", Type: build.OutputFile, Digest: app, Size: 3}}},
		},
		Row: 7, Assurance: assurance.Assurance{Verdict: assurance.Reproduced, Validators: 2, Confirmations: 2},
		Inputs: []lineage.File{{Path: "link", Target: "main.c"}, {Path: "main.c", Digest: lineage.Digest{SHA256: build.ID{4}}}},
	}
	run := &cirun.Run{
		Salt: build.ID{5}, Account: build.ID{6}, Payer: build.ID{7}, Rule: "app", System: build.GitLab, Issuer: "https://git.example", IssuedUnix: 1,
		Repository: "acme/app", RepositoryID: "74", Commit: strings.Repeat("c", 40), Ref: "refs/tags/v1", Protected: true, Event: "push",
		Environment: "prod", Workflow: "w", Run: "8", Attempt: "9",
	}
	return g, f, &Job{Run: run, Step: lineage.Step{Build: f.Of.Build, Row: f.Row}}
}

func TestAnActionsStatement(t *testing.T) {
	_, f, _ := sample()
	k := newKey(1)
	statement := must(f.Action())
	for _, want := range []string{`"arguments":["cc","main.c"]`, `"environment":{"A":"1"}`, `"exitCode":0`, `"row":7`, `0000"},"name":"main.c"`, `{"symlink":"main.c"}`} {
		if !bytes.Contains(statement, []byte(want)) {
			t.Errorf("%s is missing in %s", want, statement)
		}
	}
	if _, err := attest.VerifyBundle(k.bundle(statement), app, k.Public()); err != nil {
		t.Error(err)
	}
	f.Of.Result.ExitCode = 3
	statement = must(f.Action())
	if _, err := attest.VerifyBundle(k.bundle(statement), app, k.Public()); err == nil || !bytes.Contains(statement, []byte(`"exitCode":3`)) {
		t.Errorf("a failed command's statement is accepted for its file, or lacks its status: %s", statement)
	}
	if _, err := f.File(app, nil); err == nil {
		t.Error("a failed command's file has a provenance")
	}
}

func TestNoStatementOfAResultThatDoesNotStand(t *testing.T) {
	for what, change := range map[string]func(*Facts){
		"withdrawn":    func(f *Facts) { f.Assurance.Withdrawn = true },
		"contradicted": func(f *Facts) { f.Assurance.Contradictions = 3 },
		"undecided":    func(f *Facts) { f.Assurance.Verdict = assurance.Undecided },
		"provisional":  func(f *Facts) { f.Assurance.Verdict = assurance.Pending },
		"not UTF-8":    func(f *Facts) { f.Of.Result.Outputs[0].Path = "\xff" },
	} {
		_, f, job := sample()
		change(f)
		_, action := f.Action()
		if _, file := f.File(app, job); action == nil || file == nil {
			t.Errorf("a result that is %s is stated: %v, %v", what, action, file)
		}
	}
}

// The provenance of a file said "reproduced", under the id of every other result, although nobody had built its library again.
func TestAFilesProvenanceTellsItsWeakestStep(t *testing.T) {
	g, f, _ := sample()
	k, commit := newKey(1), strings.Repeat("d", 40)
	f.Of.Source = "git+https://example.org/app.git@" + commit
	for _, c := range []struct {
		below      assurance.Assurance
		mode, says string
	}{
		{assurance.Assurance{Verdict: assurance.Reproduced, Confirmations: 3}, "", `"confirmations":2`},
		{assurance.Assurance{Verdict: assurance.Reproduced, Confirmations: 1}, "", `"confirmations":1`},
		{assurance.Assurance{Verdict: assurance.Reproduced, Confirmations: 3, Warm: true}, "/warm", `"warm":true`},
		{assurance.Assurance{Verdict: assurance.Reproduced, Confirmations: 3, Draw: assurance.Draw{Parties: 16, Accomplices: 3, Others: 3, Older: true}}, "/narrowed", `"row":4}`},
		{assurance.Assurance{Verdict: assurance.Unsampled}, "/unsampled", `"verdict":"unsampled"`},
		{assurance.Assurance{Verdict: assurance.Unsampled, Warm: true}, "/unsampled-warm", `"row":4}`},
	} {
		f.Below = []Earlier{{lineage.Step{Row: 3}, f.Assurance, f.Of.Source}, {lineage.Step{Row: 4}, c.below, "git+https://example.org/lib.git@" + commit}}
		statement := must(f.File(app, nil))
		if id := must(attest.VerifyBundle(k.bundle(statement), app, k.Public())).BuilderID; id != attest.FormStated.VerifierID(g.Digest(), false)+c.mode {
			t.Errorf("%+v has the builder %s", c.below, id)
		}
		if !bytes.Contains(statement, []byte(c.says)) || bytes.Count(statement, []byte(`"gitCommit":"`+commit)) != 2 {
			t.Errorf("want %s and two commits in %s", c.says, statement)
		}
		if claims := must(Check(k.bundle(statement), app, g, nil)); claims.Step.Row != f.Row {
			t.Errorf("its last step is %v", claims.Step)
		}
	}
}

func TestCheck(t *testing.T) {
	g, f, job := sample()
	statement := must(f.File(app, job))
	bundle := newKey(1).bundle(statement)
	c := must(Check(bundle, app, g, nil))
	if want := (&Claims{Step: job.Step, Action: build.ID{3}, Job: job.Run, JobStep: job.Step}); !reflect.DeepEqual(c, want) {
		t.Errorf("%+v, want %+v", c, want)
	}
	if proven, err := c.Logged(&build.Build{ID: f.Of.Build, Job: job.Digest()}); !proven || err != nil {
		t.Errorf("the log's job is not proven: %v", err)
	}
	if _, err := c.Logged(&build.Build{ID: f.Of.Build}); err == nil {
		t.Error("a job passes that the log does not have")
	}
	for at := range bundle {
		changed := bytes.Clone(bundle)
		changed[at] ^= 1
		if _, err := Check(changed, app, g, nil); err == nil {
			t.Fatalf("a change of byte %d passes", at)
		}
	}
	for what, other := range map[string][]byte{"another key": newKey(2).bundle(statement), "an action's statement": newKey(1).bundle(must(f.Action())), "a space": append(bundle, ' ')} {
		if _, err := Check(other, app, g, nil); err == nil {
			t.Errorf("%s passes", what)
		}
	}
	_, otherFile := Check(bundle, build.ID{1}, g, nil)
	if _, otherFarm := Check(bundle, app, &raftfsm.Genesis{ClusterKey: g.ClusterKey, Simulated: true}, nil); otherFile == nil || otherFarm == nil {
		t.Errorf("another file: %v; another farm: %v", otherFile, otherFarm)
	}
}

func TestCheckFollowsTheClustersKey(t *testing.T) {
	g, f, _ := sample()
	statement, old, next := must(f.File(app, nil)), newKey(1), newKey(2)
	after := func(newKey []byte) []logleaves.Event {
		i := raftfsm.KeyItem{Role: raftfsm.RoleCluster}
		i.OldKey, i.NewKey, i.Revoked = old.pkix(), newKey, newKey == nil
		return []logleaves.Event{{Entry: must(logleaves.KeyLeaf(&i))}}
	}
	replaced := after(next.pkix())
	if !must(Check(old.bundle(statement), app, g, replaced)).KeyReplaced || must(Check(next.bundle(statement), app, g, replaced)).KeyReplaced {
		t.Error("only the old key is replaced")
	}
	if _, err := Check(old.bundle(statement), app, g, after(nil)); err == nil || !strings.Contains(err.Error(), "revoked") {
		t.Errorf("a revoked key: %v", err)
	}
}

// The holder of the cluster's key can sign any text.
func FuzzCheck(f *testing.F) {
	g, facts, job := sample()
	statement := must(facts.File(app, job))
	f.Add(statement)
	f.Add(bytes.Replace(statement, []byte(`"job":{`), []byte(`"job":{},"x":{`), 1))
	f.Fuzz(func(t *testing.T, statement []byte) {
		if c, err := Check(newKey(1).bundle(append(statement, ' ')), app, g, nil); err == nil {
			_, _ = c.Logged(&build.Build{ID: facts.Of.Build}) // it must not panic
		}
	})
}
