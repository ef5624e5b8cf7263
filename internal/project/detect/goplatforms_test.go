package detect

import (
	"path"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"gavel/internal/project/jobfile"
)

// somePlatforms draws platforms that one job may have.
func somePlatforms(t *rapid.T) []platform {
	lists := platformLists{Goos: textList{"linux", "freebsd", "darwin"}, Goarch: textList{"amd64", "arm64", "386", "s390x"}}
	if rapid.Bool().Draw(t, "arm") {
		lists.Goarch, lists.Goarm = textList{"arm"}, textList{"5", "6", "7"}
	}
	return rapid.SliceOfNDistinct(rapid.SampledFrom(lists.all()), 1, -1, rapid.ID).Draw(t, "platforms")
}

// path returns the word by which a job's name and script tell a platform.
func (p platform) path() string {
	if p.variable() == "" {
		return p.os + "/" + p.arch
	}
	return p.os + "/" + p.arch + "/" + p.variant
}

func TestAMatrixHasJustItsPlatforms(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		platforms := somePlatforms(t)
		matrix, exclude := matrixOf(platforms)
		d := &jobfile.Draft{Name: "job", Command: []string{"true"}, Exclude: exclude}
		for _, v := range matrix {
			d.Variables, d.Values = append(d.Variables, v.Name), append(d.Values, v.Values)
		}
		text, err := jobfile.Write(d)
		jobs, _ := jobfile.Read(text)
		if err != nil || len(jobs) != len(platforms) {
			t.Fatalf("%d jobs (%v) in\n%s", len(jobs), err, text)
		}
		for _, p := range platforms {
			if !slices.ContainsFunc(jobs, func(j *jobfile.Job) bool { return j.Name == "job/"+p.path() }) {
				t.Fatalf("%v is missing in\n%s", p, text)
			}
		}
	})
}

func TestAPatternMatchesJustItsPlatforms(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := somePlatforms(t)
		some := all[:rapid.IntRange(1, len(all)).Draw(t, "how many")]
		patterns := casePattern(some, all)
		for _, p := range all {
			matches := slices.ContainsFunc(strings.Split(patterns, " | "), func(pattern string) bool {
				ok, _ := path.Match(pattern, p.path())
				return ok
			})
			if matches != slices.Contains(some, p) {
				t.Fatalf("%s matches %v: %v", patterns, p, matches)
			}
		}
	})
}
