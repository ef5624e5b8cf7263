package jobfile

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/internal/ociimage"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/userinputtest"
)

const sample = `[defaults]
image = "debian"
validators = 1
env = { A = 1, B = "b" }

[jobs.build]
matrix = { os = ["linux", "darwin"], go = [1.20, 1.9] }
exclude = [{ os = "darwin", go = 1.9 }]
command = """
make \
  {matrix.os}
"""
outputs = ["./bin/{matrix.os}-{matrix.go}/"]

[jobs.test]
manual = true
needs = "build/linux"
command = ["t", "{{.Dir}}"]
verify = "5%"
lock = []
env.B = "own"
`

// described returns a line for each job.
func described(raw []byte) (lines []string, err error) {
	jobs, err := Read(raw)
	for _, j := range jobs {
		line := fmt.Sprintf("%s %q", j.Name, j.Command)
		for _, o := range j.Options {
			line += fmt.Sprintf(" --%s %s", o.Flag, o.Value)
		}
		for _, need := range j.Needs {
			line += " <" + need.Name
		}
		lines = append(lines, line)
	}
	return lines, err
}

func TestJobsBecomeOptions(t *testing.T) {
	const defaults = " --image debian --env A=1 --env B=b --validators 1"
	want := []string{
		`build/linux/1.20 ["sh" "-ec" "make linux\n"] --output bin/linux-1.20` + defaults,
		`build/linux/1.9 ["sh" "-ec" "make linux\n"] --output bin/linux-1.9` + defaults,
		`build/darwin/1.20 ["sh" "-ec" "make darwin\n"] --output bin/darwin-1.20` + defaults,
		`test ["t" "{{.Dir}}"] --image debian --env A=1 --env B=own --lock none --verify 5% <build/linux/1.20 <build/linux/1.9`,
	}
	if got, err := described([]byte(sample)); err != nil || !slices.Equal(got, want) {
		t.Errorf("%v\n%s", err, strings.Join(got, "\n"))
	}
	jobs, _ := Read([]byte(sample))
	for names, want := range map[string]int{"": 3, "test": 3, "build/darwin": 1, "build test": 4, "build/lin": 0} {
		if got, err := Select(jobs, strings.Fields(names)); len(got) != want || (err != nil) != (want == 0) {
			t.Errorf("%q selects %d jobs: %v", names, len(got), err)
		}
	}
}

func TestAsEditorsSaveIt(t *testing.T) {
	way := func(name, old, replaced, cause string) userinputtest.Way {
		return userinputtest.Way{Name: name, Raw: []byte(strings.Replace(sample, old, replaced, 1)), Cause: cause}
	}
	userinputtest.Hold(t, append(userinputtest.Ways(sample),
		way("indented", "\nimage", "\n\t image", ""),
		way("with curly quotes", `"debian"`, "“debian”", "curly quotes"),
		way("with a special blank", "image =", "image\u00a0=", "special blank"),
		way("with Markdown", "[defaults]", "```toml\n[defaults]", "Markdown"),
		way("as a web page", "[defaults]", "<!DOCTYPE html>\n[defaults]", "web page"),
		way("with a conflict", "[jobs.test]", "<<<<<<< HEAD\n[jobs.test]", "conflict"),
		way("in Latin-1", "debian", "d\xe9bian", "UTF-8"),
		way("as YAML", "image =", "image:", "YAML"),
		way("without quotes", `"debian"`, "debian", "needs quotes"),
		way("with a path of Windows", "./bin/", `.\out\`, "backslash"),
		way("with a path of Windows that is valid TOML", "./bin/", `bin\t`, "backslash"),
		way("twice", "", sample, "already"),
		way("empty", sample, "", "empty"),
	), described)
}

func TestMistakesNameLineAndField(t *testing.T) {
	const a = "[jobs.a]\ncommand = 'x'\n"
	sixteen := "[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16]"
	for _, c := range [][2]string{
		{"[jobs.a]\n", `line 1: "jobs.a" has no command`},
		{a + "ouputs = []", `line 3: "jobs.a.ouputs" is unknown; did you mean outputs?`},
		{a + "outputs = [\n'ok',\n'../x']", `line 5: "jobs.a.outputs" must be a path inside`},
		{a + "outputs = '.git/hooks'", "must not be in .git"},
		{a + "outputs = '.'", "name the files or directories that the command writes"},
		{a + "image = ['x']", `line 3: "jobs.a.image" must be one value`},
		{a + "command = 'y'", `line 3: "command" cannot be read`},
		{a + "needs = 'b'", `line 3: "jobs.a.needs" is wrong: there is no job "b"`},
		{a + "needs = 'b'\n[jobs.b]\ncommand = 'x'\nneeds = 'a'", "a needs b needs a"},
		{a + "outputs = ['o', 'o.x']\n[jobs.b]\ncommand = 'x'\nreports = 'o/p'", `line 6: "jobs.b.reports" has o/p, which overlaps o`},
		{a + "outputs = 'o'\nmatrix.x = [1, 2]", "for both a/1 and a/2"},
		{a + "outputs = '{matrix.y}'", "no such variable"},
		{a + "outputs = '${{ matrix.x }}'\nmatrix.x = 1", "write {matrix.x}"},
		{a + "matrix.x = 1\n[[jobs.a.exclude]]\nx = 2", `line 4: "jobs.a.exclude" matches no`},
		{a + "matrix = { x = " + sixteen + ", y = " + sixteen + ", z = [1, 2] }", "more than 256"},
		{a + "matrix = { x = " + sixteen + ", y = " + sixteen + " }\nlock = [" + strings.Repeat("1,", 100) + "]", "at most 20000 values"},
		{a + "env.x = " + strings.Repeat("[", 20) + strings.Repeat("]", 20), "nested"},
		{a + strings.Repeat("#", MaxBytes), "larger than 64 KiB"},
		{a + "git = 'no'", `line 3: "jobs.a.git"`},
		{a + "paths = ['x']", "did you mean inputs?"},
		{a + "inputs = [\n'a',\n'../b']", `line 5: "jobs.a.inputs" has "../b", but a job can read only files below its dir`},
		{a + "inputs = '.'", `write "*" for all files`},
		{a + "inputs = '!docs'", `put "*" before it`},
		{a + "inputs = \"a\\nb\"", "one string for each pattern"},
		{"image = 'x'\n" + a, `line 1: "image" belongs below`},
	} {
		if _, err := Read([]byte(c[0])); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%.200s\n%v, want %s", c[0], err, c[1])
		}
	}
}

func TestFind(t *testing.T) {
	top := t.TempDir()
	files.Write(t, top, map[string]string{Name: "", "a/b/x": "", "notepad/Gavel.toml.txt": "", "clone/.git": "", "tidy/.ci/" + Name: ""})
	for dir, want := range map[string]string{"a/b": filepath.Join(top, Name), "notepad": "rename it", "clone": "init --write"} {
		if got, err := Find(filepath.Join(top, dir)); !strings.Contains(fmt.Sprint(got, err), want) {
			t.Errorf("in %s: %s, %v", dir, got, err)
		}
	}
	for _, dir := range []string{"tidy", "tidy/.ci"} {
		if got, err := Find(filepath.Join(top, dir)); Top(got) != filepath.Join(top, "tidy") {
			t.Errorf("in %s: %s, %v", dir, got, err)
		}
	}
}

func TestTheGuideIsValid(t *testing.T) {
	guide, err := os.ReadFile("../../../docs/guides/PROJECTS.md")
	_, example, _ := strings.Cut(string(guide), "```toml\n")
	example, _, _ = strings.Cut(example, "```")
	if _, readErr := Read([]byte(example)); err != nil || readErr != nil {
		t.Error(err, readErr)
	}
	for _, key := range keys(true) {
		if !strings.Contains(string(guide), "`"+key+"`") {
			t.Errorf("the guide lacks the field %s", key)
		}
	}
}

// The jobs of any file leave their results inside the project, and their commands and variables can be written again.
func FuzzRead(f *testing.F) {
	f.Add([]byte(sample))
	f.Add([]byte(sample + (&Release{Jobs: []*Job{{Name: "build"}}, Farm: [32]byte{1}, Account: [32]byte{2}, Images: []string{"a.example/b"}}).Text()))
	f.Add([]byte("[[jobs.a.exclude]]\nx = 2\n[jobs.a]\nmatrix.x = [1, 2]\ncommand = [\"a\\\"'\", '\\']\nenv.'a b' = \"\\u0001\""))
	f.Fuzz(func(t *testing.T, raw []byte) {
		jobs, _, _ := ReadRelease(raw, ociimage.Source)
		for _, j := range jobs {
			for _, p := range slices.Concat(j.Outputs(), j.Reports(), []string{j.Dir}) {
				if !filepath.IsLocal(p) {
					t.Errorf("job %s has the path %q", j.Name, p)
				}
			}
			if len(raw) > MaxBytes/8 || strings.Contains(fmt.Sprint(j.Command, j.values("env")), "matrix.") {
				continue
			}
			variables := slices.DeleteFunc(j.Options, func(o Option) bool { return o.Flag != "env" })
			j.Options = variables
			text, err := Write(&Draft{Name: "a", Command: j.Command, Options: variables})
			again, _ := Read(text)
			if err != nil || !slices.Equal(again[0].values("env"), j.values("env")) ||
				!slices.Equal(again[0].Command, j.Command) && again[0].Command[2] != strings.Join(j.Command, " ") && again[0].Command[2] != j.Command[2] {
				t.Errorf("%v:\n%s", err, text)
			}
		}
	})
}
