package placeoutputs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/project/upload"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/longtest"
)

// A user edits, stashes, commits and switches branches between all stages of runs and downloads. Each edit adds a word
// of its own. The oracle knows nothing of gavel's rule: each word that the project had before gavel wrote a result must
// afterwards be in the project, or in a copy that gavel has named.
func TestNoSavedTextIsLost(t *testing.T) {
	longtest.Slow(t)
	seed := longtest.Seed(t)
	for i := range longtest.Runs(25, 3) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			p := newProject(t, rand.New(rand.NewPCG(seed, uint64(i))))
			for range 12 {
				p.work()
				p.submits = p.random.IntN(3) == 0
				p.run()
				if p.random.IntN(3) == 0 {
					p.download()
				}
			}
			p.calm = true
			p.run()
			p.edit("text")
			if left := p.run(); left.Changed != nil || left.Copies.Paths != nil {
				t.Errorf("a repeated run without a disturbance is not quiet: %+v", left)
			}
			wantText(t, p.dir, "text", strings.ToUpper(readAll(t, p.dir)["text"]))
		})
	}
}

var (
	editedFiles = []string{"text", "src/tracked", "src/untracked", "src/ignored", "notes", "out/app"}
	formatJob   = Declared{Outputs: []string{"notes", "out", "src", "text"}}
)

// project is a git checkout with a user who works in it.
type project struct {
	t           *testing.T
	random      *rand.Rand
	dir         string
	edits       int
	stashed     bool
	submits     bool // the user runs gavel submit --download in place of gavel run
	calm        bool // the user does nothing, and the job makes all its files
	builds      []pastBuild
	copies      []string        // the directories that gavel has named
	broughtBack map[string]bool // the words that a result has added to the project
}

type pastBuild struct {
	inputs  []tree.Entry
	outputs []upload.Made
}

func newProject(t *testing.T, random *rand.Rand) *project {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	p := &project{t: t, random: random, dir: t.TempDir(), broughtBack: map[string]bool{}}
	files.Write(t, p.dir, map[string]string{".gitignore": "ignored\nout\n", "text": "first\n", "src/tracked": "first\n"})
	p.git("init", "-b", "one")
	p.git("add", ".")
	p.git("commit", "-m", "first")
	p.git("checkout", "-b", "two")
	return p
}

func (p *project) git(args ...string) string {
	p.t.Log("git", args)
	return files.GitIn(p.t, p.dir, args...)
}

func (p *project) pick(from ...string) string { return from[p.random.IntN(len(from))] }

func (p *project) edit(name string) {
	p.edits++
	word := fmt.Sprintf("word%d", p.edits)
	p.t.Log("add", word, "to", name)
	files.Write(p.t, p.dir, map[string]string{name: readAll(p.t, p.dir)[name] + word + "\n"})
}

// work does up to two of the user's steps.
func (p *project) work() {
	if p.calm {
		return
	}
	for range p.random.IntN(3) {
		switch step := p.random.IntN(8); {
		case p.stashed && step < 6:
			p.popStash()
		case p.stashed || step < 4:
			p.edit(p.pick(editedFiles...))
		case step < 6:
			p.git("stash", p.pick("--no-include-untracked", "--include-untracked"))
			p.stashed = p.git("stash", "list") != ""
		case step < 7:
			p.git("commit", "--all", "--allow-empty", "-m", "work")
			p.git("checkout", "-")
		default:
			p.git("checkout", p.pick("one", "two"), "--", "text")
		}
	}
}

// popStash first discards the changes since git stash, so that nothing conflicts.
func (p *project) popStash() {
	p.git("reset", "--hard")
	if strings.Count(p.git("show", "--no-patch", "--format=%P", "stash"), " ") == 2 { // it has untracked files
		p.git("clean", "-fd")
	}
	p.git("stash", "pop")
	p.stashed = false
}

// run goes through the stages of gavel run or gavel submit --download. The user works between them.
func (p *project) run() Left {
	p.t.Log("a run begins")
	target := NewTarget(p.dir, formatJob)
	in := upload.Inputs{Dir: p.dir, Action: &action.Action{Argv: []string{"format"}, Outputs: formatJob.Outputs}}
	if p.submits {
		in.Products = formatJob.Earlier(p.dir)
	} else {
		in.Git = true
		in.Products = formatJob.Outputs
	}
	p.work()
	var b pastBuild
	in.Listed = func(inputs []tree.Entry) {
		p.t.Log("the files are listed")
		b = pastBuild{inputs: inputs, outputs: p.format(inputs)}
		if p.random.IntN(3) == 0 {
			p.work()
		}
		target.NoteUpload(inputs)
	}
	_, err := in.Upload(p.t.Context(), fullStore{})
	must(p.t, err)
	p.builds = append(p.builds, b)
	p.work()
	return p.losesNothing(func() (Left, error) { return target.Place(Result{Outputs: b.outputs}) })
}

// format is the job. It turns the edited files that it gets into capitals, and makes up the missing ones.
func (p *project) format(inputs []tree.Entry) []upload.Made {
	texts := readAll(p.t, p.dir)
	made := map[string]string{}
	for _, name := range editedFiles {
		if slices.ContainsFunc(inputs, func(e tree.Entry) bool { return e.Path == name }) {
			made[name] = strings.ToUpper(texts[name])
		} else if p.calm || p.random.IntN(4) > 0 {
			made[name] = fmt.Sprintf("BUILD%d\n", len(p.builds))
		}
	}
	return results(p.t, made)
}

// download goes through the stages of gavel download -o . for any earlier build.
func (p *project) download() {
	p.t.Log("a download begins")
	b := p.builds[p.random.IntN(len(p.builds))]
	target := NewDownloadTarget(p.dir, formatJob.Outputs)
	p.work()
	if p.random.IntN(4) > 0 { // the farm still has the inputs
		target.inputs = fingerprintsOf(b.inputs)
	}
	p.losesNothing(func() (Left, error) { return target.Add(b.outputs) })
}

// losesNothing is the oracle. A word that only a result has brought back is no longer the user's: she had discarded
// it, or has it in git or in a copy.
func (p *project) losesNothing(write func() (Left, error)) Left {
	before := wordsIn(p.t, p.dir)
	left, err := write()
	must(p.t, err)
	p.t.Logf("the result is written: %+v", left)
	after := wordsIn(p.t, p.dir)
	for word := range after {
		p.broughtBack[word] = p.broughtBack[word] || !before[word]
	}
	if left.Copies.Line("") != "" {
		p.copies = append(p.copies, left.Copies.Dir)
	}
	for _, dir := range p.copies {
		maps.Copy(after, wordsIn(p.t, dir))
	}
	for word := range before {
		if !after[word] && !p.broughtBack[word] {
			p.t.Fatalf("%s is lost", word)
		}
	}
	return left
}

// wordsIn returns the words of the user's edits in all files of dir.
func wordsIn(t *testing.T, dir string) map[string]bool {
	words := map[string]bool{}
	for _, text := range readAll(t, dir) {
		for word := range strings.FieldsSeq(strings.ToLower(text)) {
			if strings.HasPrefix(word, "word") {
				words[word] = true
			}
		}
	}
	return words
}

// readAll returns the texts of the edited files that exist in dir.
func readAll(t *testing.T, dir string) map[string]string {
	texts := map[string]string{}
	for _, name := range editedFiles {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if !errors.Is(err, fs.ErrNotExist) {
			must(t, err)
			texts[name] = string(text)
		}
	}
	return texts
}

// fullStore is a store that has every blob already.
type fullStore struct{}

func (fullStore) Missing(context.Context, []cas.Digest) ([]cas.Digest, error) { return nil, nil }
func (fullStore) Upload(context.Context, []cas.Blob, func(cas.Digest)) error  { return nil }
