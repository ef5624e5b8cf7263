package policy

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

func TestToolInputs(t *testing.T) {
	one, other := sha256.Sum256([]byte("one")), sha256.Sum256([]byte("other"))
	parse := func(list string) (*Policy, error) {
		return Parse([]byte(`{"type": "gavel.policy/v1", "tool_inputs": [` + list + `]}`))
	}
	for list, want := range map[string][2]bool{
		``:                                       {false, false},
		`"*.cppmap"`:                             {false, false},
		`"bazel-out/*.params"`:                   {true, true},
		fmt.Sprintf(`"SHA256:%X"`, one):          {true, false},
		fmt.Sprintf(`"*/a b.* sha256:%x"`, one):  {true, false},
		fmt.Sprintf(`"*.cppmap sha256:%x"`, one): {false, false},
	} {
		p, err := parse(list)
		if err != nil {
			t.Fatal(err)
		}
		const path = "bazel-out/bin/a b.params"
		if got := [2]bool{p.AllowsToolInput(path, one), p.AllowsToolInput(path, other)}; got != want {
			t.Errorf("[%s] allows %v, want %v", list, got, want)
		}
	}
	for _, list := range []string{`" "`, `"sha256:12"`, `"a sha256:"`} {
		if _, err := parse(list); err == nil || !strings.Contains(err.Error(), "tool_inputs") {
			t.Errorf("[%s]: %v", list, err)
		}
	}
}

func TestPatternsMatchAsRegularExpressionsDo(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	text := func(letters string) (s string) {
		for range r.IntN(7) {
			s += string(letters[r.IntN(len(letters))])
		}
		return s
	}
	for range 5000 {
		pattern, path := text("a/**"), text("a/")
		if want := regexp.MustCompile("^" + strings.ReplaceAll(pattern, "*", ".*") + "$").MatchString(path); matches(pattern, path) != want {
			t.Fatalf("%q and %q: want %t", pattern, path, want)
		}
	}
}
