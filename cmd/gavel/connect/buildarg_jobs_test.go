package connect

import (
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"testing"

	"gavel/api"
	"gavel/api/client"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/internal/project/jobrun"
	"gavel/internal/testkit/files"
)

// listing is a farm that lists some builds. Without any it does not answer.
type listing [][32]byte

func (listing) Cluster() [32]byte { return [32]byte{1} }
func (listing) Again() string     { return " --farm there" }

func (l listing) Build(_ context.Context, digits string) ([32]byte, error) {
	if len(l) == 0 {
		return [32]byte{}, api.ErrNoCluster
	}
	for _, id := range l {
		if strings.HasPrefix(hex.EncodeToString(id[:]), digits) {
			return id, nil
		}
	}
	return [32]byte{}, refusal.Because(errors.New("no listed build"))
}

func id(digit byte) [32]byte { return [32]byte(slices.Repeat([]byte{digit * 0x11}, 32)) }

// enter makes a project whose jobs have had some builds, and enters a directory below its top.
func enter(t *testing.T, toml string, ran map[string]byte) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	top := t.TempDir()
	content := map[string]string{"sub/file": ""}
	if toml != "" {
		content["gavel.toml"] = toml
	}
	files.Write(t, top, content)
	files.GitIn(t, top, "init")
	for job, digit := range ran {
		if err := jobrun.OpenLast(t.Context(), top, listing{}.Cluster()).Write(job, jobrun.Last{Build: id(digit)}); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(top + "/sub")
}

// answer returns the job and the first digit of the build that a name stands for, or the refusal.
func answer(t *testing.T, name string) string {
	found, err := OneBuild(t.Context(), listing{id(0xa), id(0xb)}, name)
	if err == nil {
		return found.Job + "=" + found.ID()[:1]
	}
	if cli.StatusOf(err) != client.ExitUsage {
		t.Errorf("%s: exit status %d", name, cli.StatusOf(err))
	}
	return err.Error()
}

func TestAnArgumentNamesOneBuild(t *testing.T) {
	var toml string
	for _, job := range []string{"lint", "docs", "aaaaaaaa", "bbbbbbbb", "cccccccc", "dddddddd"} {
		toml += "[jobs." + job + "]\ncommand = 'true'\n"
	}
	for _, job := range []string{"test", "pack"} {
		toml += "[jobs." + job + "]\nmatrix = { cc = ['gcc', 'clang'] }\ncommand = 'echo {matrix.cc}'\n"
	}
	enter(t, toml, map[string]byte{"lint": 1, "test/gcc": 2, "test/clang": 3, "pack/gcc": 4, "aaaaaaaa": 5, "cccccccc": 6, "removed": 7})
	for name, want := range map[string]string{
		"lint":                  "lint=1",
		"test/clang":            "test/clang=3",
		"test":                  "test stands for 2 jobs: name test/gcc or test/clang",
		"pack":                  "pack/gcc=4",
		"removed":               "removed=7",
		"docs":                  "`gavel run docs --farm there` starts one",
		"lnit":                  `has no job "lnit": name lint, docs, aaaaaaaa`,
		"":                      `has no job ""`,
		"5f2c":                  "A build's id has 8 to 64 hex digits",
		"aaaaaaaa":              "For the job, give " + strings.Repeat("5", 64) + ". For the other build, give " + strings.Repeat("a", 64),
		"aaaaaaaaa":             "=a",
		strings.Repeat("a", 64): "=a",
		"bbbbbbbb":              "=b",
		"cccccccc":              "cccccccc=6",
		"dddddddd":              "job dddddddd has no build",
		"eeeeeeee":              "no listed build",
	} {
		if got := answer(t, name); !strings.Contains(got, want) {
			t.Errorf("%q gives %q, want %q", name, got, want)
		}
	}
	if all, err := AllBuilds(t.Context(), listing{}, "test"); len(all) != 2 {
		t.Errorf("the matrix has the builds %v: %v", all, err)
	}
	if _, err := OneBuild(t.Context(), listing{}, "cccccccc"); !errors.Is(err, api.ErrNoCluster) {
		t.Errorf("without the farm's list, a name that may be an id gives %v", err)
	}
}

func TestWithoutJobsThatCanBeRead(t *testing.T) {
	for _, c := range []struct{ toml, name, want string }{
		{"", "lint", "there is no gavel.toml here"},
		{"", "aaaaaaaa", "=a"},
		{"[jobs", "aaaaaaaa", "=a"},
		{"[jobs", "lint", "lint=1"},
		{"[jobs", "docs", "the jobs cannot be read"},
	} {
		enter(t, c.toml, map[string]byte{"lint": 1})
		if got := answer(t, c.name); !strings.Contains(got, c.want) {
			t.Errorf("with the file %q, %s gives %q, want %q", c.toml, c.name, got, c.want)
		}
	}
}
