package webreport

import (
	"crypto/sha256"
	"io"
	"maps"
	"math"
	"strings"
	"testing"

	"gavel/internal/proof/lineage"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/prooftest"
	"gavel/verify/dossier"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func dropOf(cluster *dossier.ID, content files) *Drop {
	d := &Drop{Reader: dossier.Given{Cluster: cluster}, Files: map[string]io.ReaderAt{}}
	for name, text := range content {
		d.Files[name] = strings.NewReader(text)
	}
	return d
}

// with returns some files with further or other ones.
func with(some, more files) files {
	all := maps.Clone(some)
	maps.Copy(all, more)
	return all
}

func contentOf(g *dossier.Given, name string) string {
	return string(must(readPart(g, name, math.MaxInt32)))
}

// answers wants an ending, and words in the subject, the title or the lines.
func answers(t *testing.T, story string, d *Drop, want Ending, says ...string) *Answer {
	t.Helper()
	a, err := d.Check()
	if err != nil {
		t.Fatalf("%s: %v", story, err)
	}
	text := a.Subject + "\n" + a.Title + "\n" + strings.Join(a.Lines, "\n")
	if a.Ending != want {
		t.Errorf("%s ends as %s, want %s:\n%s\n%s", story, a.Ending, want, text, a.Report)
	}
	for _, words := range says {
		if !strings.Contains(text, words) {
			t.Errorf("%s does not say %q:\n%s", story, words, text)
		}
	}
	return a
}

// The page checked only the last file, so a changed program before it was "Genuine".
func TestEachDroppedFileIsChecked(t *testing.T) {
	f := prooftest.New(t)
	id := f.Alone(audittest.Script{Validators: 2, Priced: true}, task{In: files{"a.c": "a"}, Out: files{"app": "the app", "tool": "the tool"}})
	weakID := f.Alone(audittest.Script{Validators: 1}, task{In: files{"b.c": "b"}, Out: files{"weak": "the weak"}})
	all := f.All()
	programs := files{"app": "the app", "tool": "the tool", "weak": "the weak"}
	proofs, bundles := files{}, files{}
	for name, content := range programs {
		proofs[name+".proof"] = contentOf(proofOf(t, all, content), "proof")
	}
	for dir, g := range map[string]*dossier.Given{"one/": bundleOf(all, id, ""), "two/": bundleOf(all, weakID, "")} {
		for name := range g.Parts {
			bundles[dir+name] = contentOf(g, name)
		}
	}
	drop := func(content files) *Drop {
		d := dropOf(&f.World.Cluster, content)
		d.LookUp = func(g *dossier.Given, file lineage.Sum) (*Answer, error) {
			for _, content := range programs {
				if sha256.Sum256([]byte(content)) == file {
					g.Bundle, g.Parts = "proof", proofOf(t, all, content).Parts
					return OfProof(g, file)
				}
			}
			return NotFound(file), nil
		}
		return d
	}
	for kind, c := range map[string]struct {
		evidence files
		changed  Ending
	}{"proofs": {proofs, Tampered}, "bundles": {bundles, Tampered}, "the farm": {nil, Unknown}} {
		dropped := with(programs, c.evidence)
		if a := answers(t, kind, drop(dropped), Rejected, "weak: Not verified: too few machines", "app: Genuine, but", "tool: Genuine"); a.Subject != "weak" || !strings.Contains(a.Lines[0], "2 machines") {
			t.Errorf("with %s, the answer is not about the lowest count: %+v", kind, a)
		}
		d := drop(dropped)
		d.Reader.Validators = 1
		answers(t, kind+" and a lower demand", d, Unconfirmed, "weak: Genuine, but you demand only 1 validator", "app: Genuine")
		for name := range programs {
			d := drop(with(dropped, files{name: "changed"}))
			d.Reader.Validators = 1
			if a := answers(t, kind+" and a changed "+name, d, c.changed); a.Subject != name {
				t.Errorf("with %s, the answer about a changed %s names %s", kind, name, a.Subject)
			}
		}
		d = drop(with(dropped, files{"./app": "changed"}))
		d.Reader.Validators = 1
		answers(t, kind+" and a second app", d, c.changed, "./app")
	}

	one := files{"app": "the app", "app.proof": proofs["app.proof"]}
	answers(t, "a file without a proof", drop(with(one, files{"a": "other"})), Tampered, "a: Tampered with", "app: Genuine")
	answers(t, "a damaged further proof", drop(with(one, files{"a.proof": "damaged"})), Tampered, "a.proof: Tampered with")
	answers(t, "a proof without its file", drop(with(one, files{"tool.proof": proofs["tool.proof"]})), Unknown, "did not check tool.proof")
	d := drop(with(one, files{"a": "other"}))
	d.File = "app"
	answers(t, "the reader's choice", d, Genuine)
	if a, err := dropOf(nil, programs).Check(); err == nil {
		t.Errorf("files without evidence and without a farm give %+v", a)
	}
}
