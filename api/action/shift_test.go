package action

import (
	"errors"
	"fmt"
	"reflect"
	"testing"

	"gavel/cas"
	"gavel/cas/tree"
	"gavel/raftfsm/build"
)

// shiftOf returns a shift of n actions with the blobs that name them.
func shiftOf(t testing.TB, n int) (*Action, []*Action, func(cas.Digest) ([]byte, error), map[cas.Digest][]byte) {
	t.Helper()
	var of []*Action
	for i := range n {
		of = append(of, &Action{Argv: []string{"make", fmt.Sprint(i)}, Outputs: []string{"out"}, Root: "host", TimeoutMillis: 1000, InputRoot: cas.Of([]byte{byte(i % 3)})})
	}
	s, blobs, err := NewShift(of, int64(len(of))*RowMillis)
	if err != nil {
		t.Fatal(err)
	}
	return s, of, func(d cas.Digest) ([]byte, error) {
		if b, ok := blobs[d]; ok {
			return b, nil
		}
		return nil, cas.NotFound(d)
	}, blobs
}

func TestAShiftHasItsActions(t *testing.T) {
	for _, n := range []int{1, 2, MaxRows} {
		s, of, read, blobs := shiftOf(t, n)
		got, err := Decode(blobs[s.Digest], blobs[s.Command])
		if err != nil {
			t.Fatal(err)
		}
		if got.Rows() != n {
			t.Errorf("%d rows, want %d", got.Rows(), n)
		}
		rows, err := got.ReadRows(read)
		if err != nil {
			t.Fatal(err)
		}
		for i := range rows {
			if rows[i].Digest != of[i].Digest {
				t.Errorf("row %d of %d is another action", i, n)
			}
		}
	}
}

// A row's action names its inputs. A shift that has another tree in its place would run it on other files.
func TestARowRunsOnItsOwnInputs(t *testing.T) {
	s, _, read, blobs := shiftOf(t, 2)
	root, err := tree.ParseDirectory(blobs[s.InputRoot])
	if err != nil {
		t.Fatal(err)
	}
	root.Directories[0].Digest = root.Directories[1].Digest
	raw, err := root.Encode()
	if err != nil {
		t.Fatal(err)
	}
	s.InputRoot = cas.Of(raw)
	blobs[s.InputRoot] = raw
	if _, err := s.ReadRows(read); !errors.Is(err, ErrMalformed) {
		t.Errorf("a row with another input root: %v", err)
	}
}

func TestWhatIsNoShift(t *testing.T) {
	if a := (&Action{Argv: []string{"make", "3"}}); a.Rows() != 0 {
		t.Error("make 3 is a shift")
	}
	for _, argv := range [][]string{{shiftCommand}, {shiftCommand, "0"}, {shiftCommand, "01"}, {shiftCommand, "201"}, {shiftCommand, "3"}} {
		a := &Action{Argv: argv, Outputs: []string{"out"}, Root: "host", TimeoutMillis: 1, InputRoot: cas.Of(nil)}
		if _, _, err := a.Encode(); !errors.Is(err, ErrMalformed) {
			t.Errorf("%q: %v", argv, err)
		}
	}
	other := &Action{Argv: []string{"make"}, Root: "sha256:00", TimeoutMillis: 1, InputRoot: cas.Of(nil)}
	one := &Action{Argv: []string{"make"}, Root: "host", TimeoutMillis: 1, InputRoot: cas.Of(nil)}
	for name, of := range map[string][]*Action{"none": nil, "two roots": {one, other}} {
		if _, _, err := NewShift(of, int64(len(of))*RowMillis); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
	// The inputs of one shift under the name of another.
	s, _, read, _ := shiftOf(t, 3)
	two, _, _, _ := shiftOf(t, 2)
	two.InputRoot = s.InputRoot
	if _, err := two.ReadRows(read); !errors.Is(err, ErrMalformed) {
		t.Errorf("other inputs: %v", err)
	}
}

func TestSplitIsTheInverseOfJoined(t *testing.T) {
	results := []*build.Manifest{
		{Status: build.StatusExited, Outputs: []build.Output{{Path: "a-b", Type: build.OutputDir}, {Path: "out", Type: build.OutputFile, Digest: [32]byte{1}, Size: 3}}},
		{Status: build.StatusExited, ExitCode: 7},
		{Status: build.StatusSignaled, Signal: 9, Outputs: []build.Output{{Path: "link", Type: build.OutputSymlink, Target: "x"}}},
		{Status: build.StatusMissingOutput},
	}
	m, ends, err := Joined(results)
	if err != nil {
		t.Fatal(err)
	}
	read := func(cas.Digest) ([]byte, error) { return ends, nil }
	got, err := Split(m, len(results), read)
	if err != nil || !reflect.DeepEqual(got, results) {
		t.Errorf("%+v became %+v (%v)", results, got, err)
	}
	if _, err := Split(m, len(results)-1, read); err == nil {
		t.Error("a result with a row too many is taken")
	}
	for _, bad := range []string{"", "0000 exited 0\n0001 exited 07\n0002 signaled 9\n0003 missing-output 0\n", "0000 exited 0\n0001 exited 7\n0002 timeout 0\n0003 missing-output 0\n"} {
		if _, err := Split(m, len(results), func(cas.Digest) ([]byte, error) { return []byte(bad), nil }); err == nil {
			t.Errorf("%q is taken", bad)
		}
	}
	more := *m
	more.Outputs = append(more.Outputs, build.Output{Path: "outputs/0009/x", Type: build.OutputDir})
	if _, err := Split(&more, len(results), read); err == nil {
		t.Error("an output of no row is taken")
	}
}

func FuzzReadRows(f *testing.F) {
	s, _, _, blobs := shiftOf(f, 2)
	for _, b := range blobs {
		f.Add(b, b)
	}
	f.Fuzz(func(t *testing.T, root, list []byte) {
		_, err := s.ReadRows(func(d cas.Digest) ([]byte, error) {
			if d == s.InputRoot {
				return root, nil
			}
			return list, nil
		})
		if err != nil && !errors.Is(err, ErrMalformed) {
			t.Errorf("%v is no fault of the blobs", err)
		}
	})
}
