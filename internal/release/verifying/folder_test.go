//go:build linux

package verifying_test

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"gavel/internal/project/upload"
	"gavel/internal/proof/lineage"
	"gavel/internal/release/comparefolder"
	"gavel/internal/release/recipe"
	"gavel/internal/release/verifying"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/prooftest"
	"gavel/internal/testkit/releasetest"
	"gavel/verify/keys"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// checked returns the report on a folder or a file, or the error.
func checked(t *testing.T, clone, name string) (passes bool, said string) {
	r := verifying.Request{Source: clone}
	r.File = name
	c, err := r.Check(t.Context())
	if err != nil {
		return false, err.Error()
	}
	c.Close()
	return c.Report.Verified(), c.Report.Brief(c.Report.OfTag("it"))
}

// A folder passed although one of its files had been copied over another, or had been replaced with its line of the
// list. GAVEL_TEST_SEED repeats a run.
func TestAnyChangeOfAFolderFailsAndIsNamed(t *testing.T) {
	longtest.Slow(t)
	seed, err := strconv.ParseUint(os.Getenv("GAVEL_TEST_SEED"), 10, 64)
	if err != nil {
		seed = uint64(time.Now().UnixNano())
	}
	t.Log("GAVEL_TEST_SEED", seed)
	random := rand.New(rand.NewPCG(seed, 60))
	word := func() string { return fmt.Sprint("w", random.Uint32()) }
	// A change gets the path of an entry, and returns the name that the check must say.
	changes := map[string]func(name string) string{
		"a byte": func(name string) string {
			raw := must(os.ReadFile(name))
			raw[random.IntN(len(raw))] ^= 1 << random.IntN(8)
			return replace(name, raw)
		},
		"a byte more": func(name string) string { return replace(name, append(must(os.ReadFile(name)), '\n')) },
		"a name":      func(name string) string { must(0, os.Rename(name, name+word())); return name },
		"a file less": func(name string) string { must(0, os.Remove(name)); return name },
		"a file more": func(name string) string { return replace(name+word(), must(os.ReadFile(name))) },
		"a directory more": func(name string) string {
			name += word()
			must(0, os.Mkdir(name, 0o755))
			return name
		},
		"a link to the same bytes": func(name string) string {
			outside := replace(filepath.Join(t.TempDir(), "copy"), must(os.ReadFile(name)))
			must(0, os.Remove(name))
			must(0, os.Symlink(outside, name))
			return name
		},
		"a pipe": func(name string) string {
			must(0, os.Remove(name))
			must(0, syscall.Mkfifo(name, 0o644))
			return name
		},
	}
	for _, layout := range []string{"", releasetest.Flat} {
		p := releasetest.New(t, prooftest.New(t))
		r := p.Release(releasetest.Order{Release: layout})
		proof := r.Proof(p.All())
		try := func(story string, change func(dir string) string) {
			dir := r.Publish(proof)
			name := filepath.Base(change(dir))
			if passes, said := checked(t, p.Clone, dir); passes || !strings.Contains(said, name) {
				t.Errorf("%s: the check does not fail for %s:\n%s", story, name, said)
			}
		}
		dir := r.Publish(proof)
		if passes, said := checked(t, p.Clone, dir); !passes || !strings.HasPrefix(said, "verified: it is the whole release of tag v1") {
			t.Fatal(said)
		}
		if passes, said := checked(t, t.TempDir(), dir); passes || !strings.Contains(said, `needs a clone of its project, to compare the files with the tag "v1`) {
			t.Errorf("without a clone: %s", said)
		}
		var entries []string
		must(0, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
			if !d.IsDir() {
				entries = append(entries, name)
			}
			return err
		}))
		for story, change := range changes {
			for _, name := range entries {
				try(story, func(dir string) string { return change(filepath.Join(dir, name)) })
			}
		}
		lines := strings.SplitAfter(string(must(os.ReadFile(filepath.Join(dir, verifying.SumsName)))), "\n")
		at := random.IntN(len(lines) - 2)
		for story, list := range map[string][]string{
			"a line less":       slices.Delete(slices.Clone(lines), at, at+1),
			"a line twice":      slices.Insert(slices.Clone(lines), at, lines[at]),
			"two lines swapped": slices.Replace(slices.Clone(lines), at, at+2, lines[at+1], lines[at]),
			"no line":           nil,
		} {
			try(story, func(dir string) string {
				return replace(filepath.Join(dir, verifying.SumsName), []byte(strings.Join(list, "")))
			})
		}
	}
}

// A reader who had downloaded only one file, or whose file manager had left one, was told the same as for a forgery.
func TestMissingAndForeignFilesAreToldFromChangedOnes(t *testing.T) {
	p := releasetest.New(t, prooftest.New(t))
	r := p.Release(releasetest.Order{Release: releasetest.Flat})
	dir := r.Publish(r.Proof(p.All()))
	released := strings.Fields(string(must(os.ReadFile(filepath.Join(dir, verifying.SumsName))))) // sums and names
	must(0, os.Remove(filepath.Join(dir, released[1])))
	replace(filepath.Join(dir, ".DS_Store"), nil)
	passes, said := checked(t, p.Clone, dir)
	want := fmt.Sprintf("NOT verified as a whole: it has %d of the %d files of tag v1", len(released)/2-1, len(released)/2)
	if passes || !strings.HasPrefix(said, want) || !strings.Contains(said, "\nmissing: "+released[1]+"\nforeign: .DS_Store\n") {
		t.Errorf("without a changed file:\n%s", said)
	}
	if first, _, _ := strings.Cut(said, "\n"); !strings.HasSuffix(first, "It also has 1 file that the release lacks") {
		t.Errorf("the first line does not mention the foreign file: %s", first)
	}
	replace(filepath.Join(dir, released[3]), []byte("forged"))
	if passes, said := checked(t, p.Clone, dir); passes || !strings.HasPrefix(said, "NOT verified: ") || !strings.Contains(said, "\nchanged: "+released[3]+"\n") {
		t.Errorf("with a changed file:\n%s", said)
	}
}

func replace(name string, content []byte) string {
	_ = os.Remove(name) // it may be new, or a link
	must(0, os.WriteFile(name, content, 0o644))
	return name
}

// Any file passed in the directory of inputs.
func TestTheDirectoryOfInputsIsSearched(t *testing.T) {
	known, other := verifying.InputsName+"/packages/sha1-"+strings.Repeat("0", 40), verifying.InputsName+"/lfs/sha256-"+strings.Repeat("1", 64)
	for _, version := range []uint8{1, 2} {
		p := releasetest.New(t, prooftest.New(t))
		r := p.Release(releasetest.Order{Recipe: version})
		proof := r.Proof(p.All())
		for name, fails := range map[string]bool{"": false, verifying.InputsName + "/install.sh": true, known: version > 1, other: version > 1} {
			dir := r.Publish(proof)
			files.Write(t, dir, map[string]string{known: "a package"})
			proof.Release.Attached = []lineage.Attached{{Name: verifying.InputsName, SHA256: must(verifying.SumOfInputs(dir))}}
			replace(filepath.Join(dir, verifying.ProofName), must(lineage.Encode(proof)))
			if name != "" {
				files.Write(t, dir, map[string]string{name: "a backdoor"})
			}
			if passes, said := checked(t, p.Clone, dir); passes == fails || !strings.Contains(said, verifying.InputsName) {
				t.Errorf("recipe %d, %q:\n%s", version, name, said)
			}
		}
	}
}

// Nobody signs the proof's list of attached files, so a forger writes it again.
func TestAttachedFilesMustBeTheFarms(t *testing.T) {
	p := releasetest.New(t, prooftest.New(t))
	r := p.Release(releasetest.Order{Release: releasetest.Flat})
	again, stranger := p.Build(releasetest.Order{}), p.World.Requesters[1]
	all := p.All()
	for want, content := range map[string]map[string][]byte{
		`"release.pub" is not the farm's key`:    {verifying.KeyName: keys.PEM(stranger.PKIX)},
		"no key of the cluster signed it":        {verifying.KeyName: keys.PEM(stranger.PKIX), verifying.BundleName: r.Bundle(stranger, releasetest.Outputs)},
		"it is about other builds":               {verifying.BundleName: again.Bundle(p.World.ClusterKey, releasetest.Outputs)},
		"subjects are not the released files":    {verifying.BundleName: r.Bundle(p.World.ClusterKey, prooftest.Files{"app": "with symbols", "more": "a backdoor"})},
		`"setup.sh" is listed in the proof, but`: {"setup.sh": []byte("a backdoor")},
	} {
		proof := r.Proof(all)
		dir := r.Publish(proof)
		for name, raw := range content {
			replace(filepath.Join(dir, name), raw)
			list := slices.DeleteFunc(proof.Release.Attached, func(a lineage.Attached) bool { return a.Name == name })
			proof.Release.Attached = append(list, lineage.Attached{Name: name, SHA256: sha256.Sum256(raw)})
		}
		replace(filepath.Join(dir, verifying.ProofName), must(lineage.Encode(proof)))
		if passes, said := checked(t, p.Clone, dir); passes || !strings.Contains(said, want) {
			t.Errorf("want %q, got\n%s", want, said)
		}
	}
}

// debug/app passed as linux/app, because only the last parts of their paths were compared.
func TestAFileIsCheckedByItsWholePath(t *testing.T) {
	p := releasetest.New(t, prooftest.New(t))
	r := p.Release(releasetest.Order{})
	proof := r.Proof(p.All())
	for name, want := range map[string]string{
		"out/debug/app": "verified: it is from tag v1",
		"app":           "verified: it is the released file out/debug/app from",
		"download (1)":  "verified: it is the released file out/debug/app from",
		"out/linux/app": "the name of the released file out/linux/app, but the content of out/debug/app",
		"out/latest":    "the name of the released file out/linux/app",
		"install.sh":    "the name of the released file out/install.sh",
	} {
		dir := r.Publish(proof)
		replace(filepath.Join(dir, "out/linux", verifying.ProofName), must(lineage.Encode(proof))) // it must not shorten the path
		passes, said := checked(t, p.Clone, replace(filepath.Join(dir, name), []byte("with symbols")))
		if passes != strings.HasPrefix(want, "verified") || !strings.Contains(said, want) {
			t.Errorf("%s: want %q, got\n%s", name, want, said)
		}
	}
}

func TestEqualNamesInAFlatFolderGetAdvice(t *testing.T) {
	p := releasetest.New(t, prooftest.New(t))
	c := p.Release(releasetest.Order{Release: "flat = true"}).Commit
	for _, outputs := range []prooftest.Files{releasetest.Outputs, {"a/Readme": "", "b/README": ""}, {"out/SHA256SUMS": ""}} {
		_, err := verifying.Layout(c, recipe.Results{c.Jobs[0]: verifying.Made(prooftest.Manifest(outputs, 0))})
		if err == nil || !strings.Contains(err.Error(), `names = "{path}"`) {
			t.Errorf("%v: %v", outputs, err)
		}
	}
	_, err := verifying.Layout(c, recipe.Results{c.Jobs[0]: verifying.Made(prooftest.Manifest(prooftest.Files{"说明.txt": "", "手册.txt": ""}, 0))})
	if err == nil || !strings.Contains(err.Error(), "pack them into an archive") {
		t.Errorf("names that no pattern tells apart: %v", err)
	}
}

func TestOrdinaryFoldersPassOrNameTheCause(t *testing.T) {
	p := releasetest.New(t, prooftest.New(t))
	r := p.Release(releasetest.Order{})
	dir, link := r.Publish(r.Proof(p.All())), filepath.Join(t.TempDir(), "link")
	files.Write(t, dir, map[string]string{".gitignore": comparefolder.IgnoreAll})
	must(0, os.Symlink(dir, link))
	if passes, said := checked(t, p.Clone, link); !passes {
		t.Error(said)
	}
	sums := filepath.Join(dir, verifying.SumsName)
	replace(sums, []byte(strings.ReplaceAll(string(must(os.ReadFile(sums))), "\n", "\r\n")))
	if _, said := checked(t, p.Clone, dir); !strings.Contains(said, "CRLF") {
		t.Error(said)
	}
}

func TestTheIgnoreFileOfUploadsIsKnown(t *testing.T) {
	if !slices.Contains(comparefolder.IgnoreNames, upload.IgnoreName) {
		t.Errorf("a folder may have %q, but uploads read %s", comparefolder.IgnoreNames, upload.IgnoreName)
	}
}
