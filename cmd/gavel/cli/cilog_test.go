package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unicode"
)

// obeyed reports whether a CI service may take a line as a command. GitHub's runner looks for "::" after white space, and
// for "##[" anywhere. Azure's agent and TeamCity look for their prefixes anywhere.
func obeyed(line string) bool {
	if strings.HasPrefix(strings.TrimLeftFunc(line, unicode.IsSpace), "::") {
		return true
	}
	return slices.ContainsFunc([]string{"##[", "##vso[", "##teamcity["}, func(prefix string) bool { return strings.Contains(line, prefix) })
}

func TestDefuse(t *testing.T) {
	for text, want := range map[string]string{
		"::error::no\n":                       "> ::error::no\n",
		"a\n \t\u00a0::add-mask::b\nc":        "a\n>  \t\u00a0::add-mask::b\nc",
		"\x1b[31m::error file=a::no\x1b[0m\n": "> ::error file=a::no\n",
		"x ##[set-output name=a]b\n":          "x ## [set-output name=a]b\n",
		"###[group]##vso[task.complete]":      "### [group]## vso[task.complete]",
		"##teamcity[buildStop]":               "## teamcity[buildStop]",
		"\x1b[1mstd::map::at\x1b[0m\n":        "\x1b[1mstd::map::at\x1b[0m\n",
		"::error:\u200b:no\n## Usage [a]\n":   "> ::error:\u200b:no\n## Usage [a]\n",
	} {
		if got := Defuse(text); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
}

func FuzzDefuse(f *testing.F) {
	f.Add("::error::a\n\u2003::b::\n#\x1b[0m#[c]\n\v\u0085::d::\n##a##[")
	f.Fuzz(func(t *testing.T, text string) {
		got := Defuse(text)
		if strings.Count(got, "\n") != strings.Count(text, "\n") {
			t.Errorf("%q became %q, with other lines", text, got)
		}
		for line := range strings.Lines(got) {
			if obeyed(line) {
				t.Errorf("%q is still a command", line)
			}
		}
	})
}

func TestJSONKeepsItsValue(t *testing.T) {
	const text = `a \##[error]b ###vso[c]`
	for ci, wantObeyed := range map[string]bool{"": true, "true": false} {
		inService(t, "CI", ci)
		var out strings.Builder
		if err := json.NewEncoder(DefusedJSON(&out)).Encode(text); err != nil {
			t.Fatal(err)
		}
		var got string
		if err := json.Unmarshal([]byte(out.String()), &got); err != nil || got != text || obeyed(out.String()) != wantObeyed {
			t.Errorf("with CI=%s it wrote %s: %v", ci, &out, err)
		}
	}
}

func TestAReportIsDefusedOnlyInAJob(t *testing.T) {
	for job, want := range map[string]string{"": "+ ##vso[a]\n", "True": "+ ## vso[a]\n"} {
		inService(t, "TF_BUILD", job)
		var out strings.Builder
		err := RenderDefused(&out, func(w io.Writer) error {
			_, err := io.WriteString(w, "+ ##vso[a]\n")
			return err
		})
		if err != nil || out.String() != want {
			t.Errorf("it wrote %q, want %q: %v", &out, want, err)
		}
	}
}

// inService leaves only one of the variables that name a CI service.
func inService(t *testing.T, variable, value string) {
	for _, name := range []string{"CI", "GITHUB_ACTIONS", "GITLAB_CI", "TF_BUILD", "TEAMCITY_VERSION"} {
		t.Setenv(name, "")
	}
	t.Setenv(variable, value)
}

// recorded returns a log, and a function that returns what the log has written since the last call.
func recorded() (l *CILog, news func() string) {
	var out strings.Builder
	l = newCILog(func(text string) { out.WriteString(text) })
	return l, func() string {
		l.mu.Lock()
		defer l.mu.Unlock()
		defer out.Reset()
		return out.String()
	}
}

func TestTextComesInBlocksAndSoon(t *testing.T) {
	inService(t, "CI", "true")
	synctest.Test(t, func(t *testing.T) {
		l, news := recorded()
		want := func(text string) {
			t.Helper()
			synctest.Wait()
			if got := news(); got != text {
				t.Errorf("it wrote %q, want %q", got, text)
			}
		}
		a := l.Add("a")
		a.Write("1\n")
		want("== a\n1\n")
		b := l.Add("b")
		b.Write("x\n")
		a.Write("2\n")
		b.Write("y\n")
		want("2\n")
		time.Sleep(leastWait)
		want("== b\nx\ny\n")
		time.Sleep(time.Hour)
		a.Write("3\n")
		time.Sleep(maxWait - time.Second)
		want("")
		time.Sleep(time.Second)
		want("== a, continued\n3\n")
		b.Write("z\n")
		b.Close()
		want("== b, continued\nz\n")
		a.Write("4\n")
		want("== a, continued\n4\n")
		a.Close()
	})
}

func TestGitLabFoldsEachBlock(t *testing.T) {
	inService(t, "GITLAB_CI", "true")
	l, news := recorded()
	s := l.Add("job a/b")
	s.Write("1\n")
	l.Between(func() { l.write("own\n") })
	s.Write("2\n")
	s.Close()
	const section = `\x1b\[0Ksection_start:\d+:([a-zA-Z0-9_.-]+)\[collapsed=true\]\r\x1b\[0K%s\n%s\n\x1b\[0Ksection_end:\d+:([a-zA-Z0-9_.-]+)\r\x1b\[0K\n`
	got := news()
	names := regexp.MustCompile("^" + fmt.Sprintf(section, "job a/b", "1") + "own\n" + fmt.Sprintf(section, "job a/b, continued", "2") + "$").FindStringSubmatch(got)
	if names == nil || names[1] != names[2] || names[3] != names[4] || names[1] == names[3] {
		t.Errorf("it wrote %q", got)
	}
}

func TestGitHubGetsAllLinesOfParallelBuildsAndObeysNone(t *testing.T) {
	inService(t, "GITHUB_ACTIONS", "true")
	l, news := recorded()
	counts := map[string]int{"a": 100_000, "b": 1000, "c": 1000, "d": 1}
	prints := []string{"", "::error::", "::endgroup::", "  ::stop-commands::", "x ##[group]"}
	var builds sync.WaitGroup
	for title, count := range counts {
		s := l.Add(title)
		builds.Go(func() {
			defer s.Close()
			for i := range count {
				s.Write(fmt.Sprintf("%s %s %d\n", prints[i%len(prints)], title, i))
				if i%300 == 0 {
					l.Between(func() { l.write("own\n") })
				}
			}
		})
	}
	builds.Wait()
	var open string
	seen := map[string]int{}
	for line := range strings.Lines(news()) {
		title, begins := strings.CutPrefix(line, "::group::")
		switch {
		case begins && open == "":
			open = title[:1]
		case line == "::endgroup::\n" && open != "":
			open = ""
		case line == "own\n" && open == "":
		case obeyed(line) || !strings.HasSuffix(line, fmt.Sprintf(" %s %d\n", open, seen[open])):
			t.Fatalf("after %d lines, the block of %q has %q", seen[open], open, line)
		default:
			seen[open]++
		}
	}
	if open != "" || fmt.Sprint(seen) != fmt.Sprint(counts) {
		t.Errorf("the log has the lines %v, and the block of %q is open", seen, open)
	}
}
