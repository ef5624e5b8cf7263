package fetchproof

import (
	"crypto/sha256"
	"testing"

	"gavel/cmd/gavel/cli"
	"gavel/internal/proof/check"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/prooftest"
	"gavel/verify/dossier"
)

func TestADossierThatLacksAPartIsNotGreen(t *testing.T) {
	for lacks, want := range map[string]string{"": cli.Green, "the status list is missing": cli.Yellow} {
		b := &Bundle{Report: &dossier.Report{FarmNamed: true, Assurance: &dossier.Assurance{Lacks: lacks}}, Request: new(dossier.Request)}
		b.CountSteps(dossier.Count{Machines: 3})
		b.Compared("the inputs are those of the commit")
		if got := b.brief(); (got.headline == "verified") != (lacks == "") || got.colour() != want {
			t.Errorf("with %q, %s has the colour %s, want %s", lacks, got.headline, got.colour(), want)
		}
	}
}

func TestAFailedBuildIsNotRedAsATamperedFileIs(t *testing.T) {
	type files = prooftest.Files
	f, checked := prooftest.New(t), audittest.Script{Validators: 2, Priced: true}
	f.Alone(checked, prooftest.Task{In: files{"a.c": "1"}, Out: files{"out": "failed"}, Exit: 3})
	f.Alone(checked, prooftest.Task{In: files{"a.c": "2"}, Out: files{"out": "honest"}, Forged: files{"out": "forged"}})
	f.Alone(checked, prooftest.Task{In: files{"a.o": "failed"}, Out: files{"out": "from failed"}})
	f.Alone(checked, prooftest.Task{In: files{"a.o": "failed", "b.o": "forged"}, Out: files{"out": "from both"}})
	all := f.All()
	for _, c := range []struct{ proof, file, want string }{
		{"failed", "failed", cli.Yellow},
		{"from failed", "from failed", cli.Yellow},
		{"failed", "changed", cli.Red},
		{"forged", "forged", cli.Red},
		{"from both", "from both", cli.Red},
	} {
		r := check.Proof(check.Narrow(all, sha256.Sum256([]byte(c.proof))), sha256.Sum256([]byte(c.file)), check.Options{})
		if got := ofFile(c.file, r).colour(); got != c.want || r.Verified() {
			t.Errorf("%s has the colour %s, want %s: %q", c.file, got, c.want, r.Failures)
		}
	}
}

func TestAnEmptyFileIsNotGreen(t *testing.T) {
	for content, want := range map[string]string{"": cli.Yellow, "a program": cli.Green} {
		f, sum := prooftest.New(t), sha256.Sum256([]byte(content))
		f.Alone(audittest.Script{Validators: 2, Priced: true}, prooftest.Task{In: prooftest.Files{"a.c": "1"}, Out: prooftest.Files{"out": content}})
		r := check.Proof(check.Narrow(f.All(), sum), sum, check.Options{Cluster: &f.World.Cluster})
		r.Compared, r.MadeBy = true, &check.MadeBy{Job: "build", File: "gavel.toml", Output: "out"}
		bundle := &Bundle{Report: &dossier.Report{FarmNamed: true, SHA256: r.SHA256, Assurance: new(dossier.Assurance)}, Request: new(dossier.Request)}
		bundle.CountSteps(*r.Count)
		bundle.Compared("the inputs are those of the commit")
		for _, got := range []*brief{ofFile("out", r), bundle.brief()} {
			if got.colour() != want || len(got.failures) > 0 {
				t.Errorf("%q has the colour %s, want %s: %+v", content, got.colour(), want, got)
			}
		}
	}
}
