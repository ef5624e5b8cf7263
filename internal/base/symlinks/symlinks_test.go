package symlinks

import (
	"errors"
	"path"
	"strings"
	"testing"
)

func walker() *Walker[string] {
	links := map[string]string{"d/up": "..", "deep": "d/e/f", "system": "/etc", "loop": "loop", "chain": "d/up"}
	return &Walker[string]{Enter: func(dir, name string) (string, string) { return path.Join(dir, name), links[path.Join(dir, name)] }}
}

func TestCheck(t *testing.T) {
	for target, want := range map[string]error{
		"a": nil, "a/../b": nil, "a/..": nil, "d/./e//../../x": nil, "system/passwd": nil, "loop": nil,
		"deep/../../../x": nil, // although the text climbs out
		"d/up/d/../x":     nil,
		"..":              ErrEscapes, "a/../..": ErrEscapes, "/a": ErrEscapes, "system/..": ErrEscapes, "deep/../../../../x": ErrEscapes,
		"d/up/..":    ErrEscapes, // although the text stays inside
		"chain/../x": ErrEscapes,
		"loop/..":    ErrLoop,
	} {
		if err := walker().Check([]string{"."}, target); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", target, err, want)
		}
	}
}

func TestWorkIsBounded(t *testing.T) {
	w := &Walker[int]{Enter: func(int, string) (int, string) { return 0, "" }}
	for range maxSteps / 1000 {
		if errors.Is(w.Check([]int{0}, strings.Repeat("a/../", 800)), ErrTooLong) {
			return
		}
	}
	t.Error("there is no limit")
}
