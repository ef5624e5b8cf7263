//go:build linux

package webreport

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ulikunitz/xz"
	"google.golang.org/protobuf/encoding/protowire"

	"gavel/internal/proof/lineage"
	"gavel/internal/release/comparefolder"
	"gavel/internal/release/verifying"
	"gavel/internal/testkit/audittest"
	testfiles "gavel/internal/testkit/files"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/prooftest"
	"gavel/internal/testkit/releasetest"
	"gavel/verify/dossier"
	"gavel/verify/keys"
)

// readFolder returns the regular files of a directory.
func readFolder(dir string) files {
	all := files{}
	must(0, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			all[name] = string(must(os.ReadFile(filepath.Join(dir, name))))
		}
		return err
	}))
	return all
}

// asFolder names files as a browser does if the folder itself is dropped.
func asFolder(content files) files {
	all := files{}
	for name, text := range content {
		all["v1/"+name] = text
	}
	return all
}

// oneByOne names files as a browser does if they are chosen without their directories.
func oneByOne(content files) files {
	all := files{}
	for _, name := range slices.Sorted(maps.Keys(content)) {
		base := path.Base(name)
		for all[base] != "" {
			base = "./" + base
		}
		all[base] = content[name]
	}
	return all
}

func clusterOf(folder files) *dossier.ID {
	return new(must(dossier.ReadGenesis(must(lineage.Decode([]byte(folder[comparefolder.ProofName]))).Genesis)).Digest())
}

// everyFileCounts changes and removes each file of an untouched folder in turn.
func everyFileCounts(t *testing.T, folder files) {
	cluster := clusterOf(folder)
	trial := must(dossier.ReadGenesis(must(lineage.Decode([]byte(folder[comparefolder.ProofName]))).Genesis)).Simulated
	for way, named := range map[string]func(files) files{"as a folder": asFolder, "one by one": oneByOne} {
		count := "The count is 3 machines"
		endings := map[int]Ending{0: Genuine, 2: Genuine, 3: Rejected}
		if trial {
			count = "The count is 1 machine"
			endings = map[int]Ending{0: Rejected, 1: Rejected, dossier.NoValidators: Unconfirmed}
		} else if a := answers(t, way, dropOf(cluster, named(folder)), Genuine, "not compared with the project's commit"); !strings.HasPrefix(a.Lines[0], count) || a.Lines[1] != notCompared {
			t.Errorf("%s, the first lines are %q", way, a.Lines)
		}
		answers(t, way+" without the id", dropOf(nil, named(folder)), Rejected, "from a farm that you have not named")
		answers(t, way+" of another farm", dropOf(&dossier.ID{1}, named(folder)), Rejected, "Not from the farm that you trust")
		answers(t, way+" with a file more", dropOf(cluster, named(with(folder, files{"extra": "x"}))), Rejected, "Not part of the release: extra")
		for validators, want := range endings {
			d := dropOf(cluster, named(folder))
			d.Reader.Validators = validators
			answers(t, fmt.Sprint(way, " with validators ", validators), d, want, count)
		}
		for name, content := range folder {
			top, _, _ := strings.Cut(name, "/")
			says, changed := path.Base(name), Tampered
			if top == comparefolder.InputsName {
				says = comparefolder.InputsName
			}
			if top == comparefolder.InputsName && way == "one by one" && must(lineage.Decode([]byte(folder[comparefolder.ProofName]))).Release.Recipe > 1 {
				changed = Rejected
			}
			for _, other := range []string{content + "\n", string([]byte{content[0] ^ 1}) + content[1:]} {
				answers(t, way+" with a changed "+name, dropOf(cluster, named(with(folder, files{name: other}))), changed, says)
			}
			if top == comparefolder.InputsName || slices.Contains(comparefolder.IgnoreNames, name) {
				continue
			}
			less := maps.Clone(folder)
			delete(less, name)
			answers(t, way+" without "+name, dropOf(cluster, named(less)), Rejected, "Missing: "+name)
		}
	}
}

func publish(t *testing.T, lines string) (*releasetest.Project, *releasetest.Release, files) {
	p := releasetest.New(t, prooftest.New(t))
	r := p.Release(releasetest.Order{Release: lines})
	return p, r, readFolder(r.Publish(r.Proof(p.All())))
}

// relisted returns a folder whose SHA256SUMS fits its programs, as a forger would write it.
func relisted(folder files) files {
	var list strings.Builder
	for _, name := range slices.Sorted(maps.Keys(folder)) {
		if name != comparefolder.SumsName && !strings.HasPrefix(name, "release.") {
			fmt.Fprintf(&list, "%x  %s\n", sha256.Sum256([]byte(folder[name])), name)
		}
	}
	return with(folder, files{comparefolder.SumsName: list.String()})
}

// reproved returns a folder with a changed proof whose checksum is right.
func reproved(folder files, change func(*lineage.Proof)) files {
	p := must(lineage.Decode([]byte(folder[comparefolder.ProofName])))
	for i := range p.Release.Attached {
		a := &p.Release.Attached[i]
		a.SHA256 = sha256.Sum256([]byte(folder[a.Name]))
	}
	change(p)
	return with(folder, files{comparefolder.ProofName: string(must(lineage.Encode(p)))})
}

// The untouched folder was "Tampered with", and a folder with a changed program could be "Genuine".
func TestEveryFileOfAReleaseCounts(t *testing.T) {
	longtest.Slow(t)
	for lines, names := range map[string][2]string{
		"":               {"out/linux/app", "out/install.sh"},
		releasetest.Flat: {"out-linux-app", "out-install.sh"},
		"flat = true\nnames = 'x-{path}-{tag}'\n": {"x-out-linux-app-v1", "x-out-install.sh-v1"},
	} {
		t.Run(names[0], func(t *testing.T) {
			_, _, folder := publish(t, lines)
			everyFileCounts(t, folder)
			cluster, app, script := clusterOf(folder), names[0], names[1]
			swapped := with(folder, files{app: folder[script], script: folder[app]})
			less := maps.Clone(folder)
			delete(less, app)
			for story, forged := range map[string]files{
				"two files swapped":               swapped,
				"swapped, and listed so":          relisted(swapped),
				"a file changed, and listed so":   relisted(with(folder, files{app: "a backdoor"})),
				"a file added, and listed so":     relisted(with(folder, files{"setup": "a backdoor"})),
				"a file copied, and listed so":    relisted(with(folder, files{"setup": folder[app]})),
				"a file removed with its line":    relisted(less),
				"the proof claims another tag":    reproved(folder, func(p *lineage.Proof) { p.Release.Tag = "v" }),
				"the proof claims another commit": reproved(folder, func(p *lineage.Proof) { p.Commit = strings.Repeat("1", 40) }),
				"a damaged further proof":         with(folder, files{"release-0123456789ab.proof": "damaged"}),
			} {
				answers(t, story, dropOf(cluster, asFolder(forged)), Tampered)
			}
			answers(t, "a further proof", dropOf(cluster, with(folder, files{"release-0123456789ab.proof": folder[comparefolder.ProofName]})), Genuine, "did not check the evidence of other farms")

			both := asFolder(folder)
			for name, content := range swapped {
				both["a/"+name] = content
			}
			answers(t, "two folders", dropOf(cluster, both), Tampered, "2 checks")
		})
	}
}

func TestOneProgramOfARelease(t *testing.T) {
	_, _, folder := publish(t, "")
	drop := func(name, content string) *Drop {
		return dropOf(clusterOf(folder), files{comparefolder.ProofName: folder[comparefolder.ProofName], name: content})
	}
	answers(t, "the program", drop("app", "the app"), Unconfirmed, "and not as a release", "3 machines", notCompared, comparefolder.SumsName)
	answers(t, "a changed program", drop("app", "changed"), Tampered)
	answers(t, "another program under its name", drop("app", "the script"), Tampered, "install.sh")
}

func TestALinkIsComparedAsItsTarget(t *testing.T) {
	_, _, folder := publish(t, "")
	for content, want := range map[string]Ending{"the app": Genuine, "the script": Tampered} {
		answers(t, "a link to "+content, dropOf(clusterOf(folder), asFolder(with(folder, files{"out/latest": content}))), want)
	}
}

// Nobody signs the proof's list of attached files, so a forger can make it fit.
func TestAttachedFilesMustBeTheFarms(t *testing.T) {
	p, r, folder := publish(t, releasetest.Flat)
	stranger := p.World.Requesters[0]
	for name, content := range map[string][]byte{comparefolder.BundleName: r.Bundle(stranger, releasetest.Outputs), comparefolder.KeyName: keys.PEM(stranger.PKIX)} {
		forged := reproved(with(folder, files{name: string(content)}), func(*lineage.Proof) {})
		answers(t, "a stranger's "+name, dropOf(clusterOf(folder), forged), Tampered, name+" is not the farm's")
	}
}

func FuzzSaltOf(f *testing.F) {
	f.Add([]byte("\x4a\x04salt"), "salt")
	f.Add([]byte("\x4a\x7fcut off"), "")
	f.Fuzz(func(t *testing.T, action []byte, salt string) {
		saltOf(action)
		salted := protowire.AppendString(protowire.AppendTag(nil, saltField, protowire.BytesType), salt)
		if got := saltOf(append(salted, action...)); got != salt {
			t.Errorf("the salt %q is read as %q", salt, got)
		}
	})
}

// The page had its own comparison of a folder, with other rules.
func TestThePageAndGavelVerifyAgreeOnAFolder(t *testing.T) {
	longtest.Slow(t)
	for _, lines := range []string{"", releasetest.Flat} {
		p, _, folder := publish(t, lines)
		changes := map[string]files{
			"untouched": folder, "a file more": with(folder, files{"extra": "x"}), "a directory more": with(folder, files{"more/extra": "x"}),
			"an ignore file": with(folder, files{".gitignore": comparefolder.IgnoreAll}), "another ignore file": with(folder, files{".gitignore": "x"}),
			"a further proof":         with(folder, files{"release-0123456789ab.proof": folder[comparefolder.ProofName]}),
			"a damaged further proof": with(folder, files{"release-0123456789ab.proof": "x"}),
			"inputs without a digest": with(folder, files{comparefolder.InputsName + "/x": "x"}),
		}
		for name, content := range folder {
			changes["changed "+name] = with(folder, files{name: content + "x"})
			if name != comparefolder.ProofName {
				changes["without "+name] = maps.Clone(folder)
				delete(changes["without "+name], name)
			}
		}
		for story, changed := range changes {
			r := verifying.Request{Source: p.Clone}
			r.File = t.TempDir()
			testfiles.Write(t, r.File, changed)
			if lines == "" {
				must(0, os.Symlink("linux/app", filepath.Join(r.File, "out/latest")))
			}
			checked := must(r.Check(t.Context()))
			checked.Close()
			want := Tampered
			if checked.Report.Verified() {
				want = Genuine
			} else if checked.Report.Partial() {
				want = Rejected
			}
			if story == "untouched" && want != Genuine {
				t.Fatal(checked.Report.Failures)
			}
			answers(t, story, dropOf(clusterOf(folder), asFolder(changed)), want)
		}
	}
}

// The page demanded two confirmations, but none of the other terms of a release.
func TestThePageRefusesAJobThatGavelVerifyRefuses(t *testing.T) {
	p := releasetest.New(t, prooftest.New(t))
	r := p.Release(releasetest.Order{Script: audittest.Script{Validators: 1}})
	folder := readFolder(r.Publish(r.Proof(p.All())))
	answers(t, "one validator", dropOf(clusterOf(folder), folder), Rejected, "is not verified well enough for a release")
}

func TestFoldersOfEarlierReleases(t *testing.T) {
	longtest.Slow(t)
	archives, err := filepath.Glob("../../../testdata/released/folders/*.tar.xz")
	if err != nil || len(archives) == 0 {
		t.Fatalf("testdata/released/folders has no archive (%v)", err)
	}
	for _, archive := range archives {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			dir := t.TempDir()
			tar := exec.CommandContext(t.Context(), "tar", "--extract", "--no-same-owner", "--directory", dir, "own", "image")
			tar.Stdin = must(xz.NewReader(strings.NewReader(string(must(os.ReadFile(archive))))))
			must(0, tar.Run())
			everyFileCounts(t, readFolder(filepath.Join(dir, "own")))
			everyFileCounts(t, readFolder(filepath.Join(dir, "image")))
		})
	}
}
