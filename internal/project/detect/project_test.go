package detect_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/project/detect"
	"gavel/internal/testkit/files"
)

// example is one project of a file in testdata: a line "=== NAME", what gavel says about the
// project, and its files, each after a line "-- PATH --".
type example struct {
	name  string
	files map[string]string
	text  string // of the files, as it stands in testdata
}

func readExamples(t testing.TB, path string) (all []example) {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range strings.Split("\n"+string(raw), "\n=== ")[1:] {
		name, rest, _ := strings.Cut(part, "\n")
		at := strings.Index("\n"+rest, "\n-- ")
		if at < 0 {
			t.Fatalf("%s: %q has no files", path, name)
		}
		e := example{name: name, files: map[string]string{}, text: strings.TrimRight(rest[at:], "\n") + "\n"}
		for _, file := range strings.Split("\n"+e.text, "\n-- ")[1:] {
			header, content, _ := strings.Cut(file, "\n")
			e.files[strings.TrimSuffix(header, " --")] = content + "\n"
		}
		all = append(all, e)
	}
	return all
}

// says is what gavel finds out about a directory, a line for each fact. Some facts are said only in one file of testdata.
func says(dir string, file string) string {
	if file == "parts.txt" {
		return saysOfParts(dir)
	}
	p, err := detect.Look(dir)
	if err != nil {
		return fmt.Sprintf("error: %v\n", err)
	}
	var out strings.Builder
	fmt.Fprintln(&out, detect.Line(append([]string{"gavel", "submit"}, p.Submit("src", "")...)))
	var tools []string
	for _, t := range p.Tools {
		tools = append(tools, strings.TrimSpace(t.Program+" "+t.Version))
	}
	fmt.Fprintf(&out, "%s by %s, with %s", p.Kind, p.File, strings.Join(tools, ", "))
	if len(p.Locks) > 0 {
		fmt.Fprintf(&out, "; locked by %s", strings.Join(p.Locks, ", "))
	}
	if len(p.Others) > 0 {
		fmt.Fprintf(&out, "; not used: %s", strings.Join(p.Others, ", "))
	}
	if p.Tree {
		out.WriteString("; a tree")
	}
	fmt.Fprintln(&out)
	if p.Test != nil {
		script := strings.ReplaceAll(strings.TrimSpace(p.Test.Command[2]), "\n", "\n\t")
		fmt.Fprintf(&out, "test: reports %v, tools %v, locks %v\n\t%s\n", p.Test.Reports, p.Test.Tools, p.Test.Locks, script)
		for _, note := range p.Test.Notes {
			fmt.Fprintln(&out, "of the tests:", note)
		}
	} else if file == "tests.txt" || p.Untested == "" {
		fmt.Fprintln(&out, "no test:", p.Untested)
	}
	for _, note := range p.Notes {
		fmt.Fprintln(&out, "note:", note)
	}
	if p.Release != nil && file == "releases.txt" {
		out.WriteString(releases(p.Release))
		for _, dir := range p.Unignored {
			fmt.Fprintln(&out, "git does not ignore", dir)
		}
	}
	return out.String()
}

// releases is what gavel finds out about a project's release.
func releases(r *detect.Release) string {
	var out strings.Builder
	for _, j := range r.Jobs {
		script := j.Script
		j.Script = ""
		fmt.Fprintf(&out, "job: %v\n\t%s\n", j, strings.ReplaceAll(strings.TrimSpace(script), "\n", "\n\t"))
	}
	for _, note := range r.Notes {
		fmt.Fprintln(&out, "of a release:", note)
	}
	return out.String()
}

// The command for each project of testdata is the one that stands above it. -update writes it.
func TestProjects(t *testing.T) {
	paths, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(paths) == 0 {
		t.Fatal("no examples", err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
			var got strings.Builder
			for _, e := range readExamples(t, path) {
				dir := t.TempDir()
				files.Write(t, dir, e.files)
				fmt.Fprintf(&got, "=== %s\n%s%s", e.name, says(dir, filepath.Base(path)), e.text)
			}
			files.Golden(t, filepath.Base(path), []byte(got.String()))
		})
	}
}
