package attest_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

func TestRunsWithoutBytesCanBeGuessed(t *testing.T) {
	const ends = "0000 exited 0\n0001 exited 0\n0002 exited 1\n"
	file := func(path string, size uint64) build.Output {
		return build.Output{Path: path, Type: build.OutputFile, Size: size}
	}
	for name, c := range map[string]struct {
		outputs []build.Output
		ends    attest.Ends
		want    []uint32
	}{
		"an exit status":         {nil, "", []uint32{0}},
		"a stamp and a link":     {[]build.Output{file("stamp", 0), {Path: "to", Type: build.OutputSymlink, Target: "stamp"}}, "", []uint32{0}},
		"a stamp and a file":     {[]build.Output{file("app", 1), file("stamp", 0)}, "", nil},
		"a shift":                {[]build.Output{file("ends", 42), file("outputs/0000/stamp", 0), file("outputs/0001/app", 1)}, ends, []uint32{0, 2}},
		"a file beyond the rows": {[]build.Output{file("ends", 42), file("outputs/0003/app", 1)}, ends, []uint32{0, 1, 2}},
	} {
		if got := attest.Guessable(&build.Manifest{Outputs: c.outputs}, c.ends); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestASummarySaysWhatCanBeGuessed(t *testing.T) {
	const ends = "0000 exited 0\n0001 exited 0\n"
	s := sampleSummary()
	if raw, err := s.Statement(); err != nil || bytes.Contains(raw, []byte("guess")) || s.Guessed([]string{"app"}) != "" {
		t.Errorf("a result with bytes: %s, %v", raw, err)
	}
	s.Guessable = []uint32{0}
	if !strings.HasPrefix(s.Guessed([]string{"stamp"}), "the command left no output") {
		t.Errorf("a stamp: %q", s.Guessed([]string{"stamp"}))
	}
	s.Ends, s.Subjects = ends, []attest.Subject{{Name: "ends", SHA256: sum(ends)}}
	raw, err := s.Statement()
	if err == nil {
		s, err = attest.ParseSummary(raw)
	}
	if err != nil || !bytes.Contains(raw, []byte(`"gavel_guessable":[0]`)) {
		t.Fatalf("%s, %v", raw, err)
	}
	for names, want := range map[string]string{"outputs/0000/stamp": "row 0 of", "ends": "1 of the shift's 2 rows", "outputs/0001/stamp": "", "outputs/0000/stamp outputs/0001/stamp": ""} {
		if got := s.Guessed(strings.Fields(names)); !strings.HasPrefix(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: %q, want %q", names, got, want)
		}
	}
}
