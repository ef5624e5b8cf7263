package sideoutputs

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/action"
	"gavel/api/seal"
	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

func printed(text string) Stream { return Stream{Plain: BlobOf(cas.Of([]byte(text)))} }

func file(path, content string) build.Output {
	return build.Output{Path: path, Type: build.OutputFile, Digest: cas.Of([]byte(content)).Sum(), Size: uint64(len(content))}
}

func link(path, target string) build.Output {
	return build.Output{Path: path, Type: build.OutputSymlink, Target: target}
}

func never(int) bool { return false }

func all(b byte) build.ID { return build.ID(bytes.Repeat([]byte{b}, 32)) }

// example is the shift that docs/spec/PROTOCOL.md, 7.10, describes.
func example() (*Annex, []*action.Action, []*build.Manifest) {
	a := &Annex{Runs: []Run{
		{Stdout: printed("hello\n"), TookMillis: 7},
		{Stderr: printed("FAIL\n"), Files: []build.Output{file("test.xml", "<a/>")}, TookMillis: 8},
		{Stderr: printed("warning\n"), TookMillis: 9},
	}}
	actions := []*action.Action{{Outputs: []string{"out"}}, {Outputs: []string{"logs", "test.xml"}, Test: true}, {}}
	return a, actions, []*build.Manifest{{Status: build.StatusExited}, {Status: build.StatusExited, ExitCode: 1}, {Status: build.StatusExited}}
}

func TestTheDocsShowTheVector(t *testing.T) {
	a, actions, results := example()
	o := build.Opening{Summary: results[0].Summarise(), Nonce: all(4), Annex: a.Claim(actions, results, never)}
	x := &o.Annex
	want := fmt.Sprintf("annex       %x\nbytes       %d\nblob bytes  %d\ntests       %x\nskipped     %x\nwidth       %d\n", x.Sum, x.Bytes, x.BlobBytes, x.Tests, x.Skipped, x.Width)
	for _, d := range x.Streams {
		want += fmt.Sprintf("place %d     %x\n", d.Place, d.Digest)
	}
	want += fmt.Sprintf("commitment  %x\n", o.Commitment(all(1), all(2), all(3)))
	if docs, err := os.ReadFile("../../../docs/spec/PROTOCOL.md"); err != nil || !strings.Contains(string(docs), want) {
		t.Errorf("docs/spec/PROTOCOL.md lacks this (%v):\n%s", err, want)
	}
}

func TestCheck(t *testing.T) {
	type parts struct {
		*Annex
		results []*build.Manifest
	}
	for name, c := range map[string]struct {
		before func(parts)          // the claim
		after  func(*build.Annexed) // what the worker says instead
		sealed bool
		want   string
	}{
		"honest":                 {},
		"a file below an output": {before: func(p parts) { p.Runs[1].Files[0].Path = "logs/a/b" }},
		"files at the time limit": {before: func(p parts) {
			p.Runs[0].Files, p.results[0].Status = []build.Output{file("out", "a")}, build.StatusTimeout
		}},
		"files of a build":      {before: func(p parts) { p.Runs[0].Files = []build.Output{file("out", "a")} }, want: "allowed only for a test"},
		"an undeclared file":    {before: func(p parts) { p.Runs[1].Files[0].Path = "logs2/a" }, want: "not a declared output"},
		"a huge file":           {before: func(p parts) { p.Runs[1].Files[0].Size = 1 << 63 }, want: "too large"},
		"an absolute link":      {before: func(p parts) { p.Runs[1].Files[0] = link("test.xml", "/etc") }, want: "absolute"},
		"a link that winds out": {before: func(p parts) { p.Runs[1].Files[0] = link("logs/l", "a/../../..") }, want: "out of the tree"},
		"a link that winds":     {before: func(p parts) { p.Runs[1].Files[0] = link("logs/l", "a/../b") }},
		"a file below a link":   {before: func(p parts) { p.Runs[1].Files = []build.Output{link("logs", "a"), file("logs/b", "")} }, want: "not a directory"},
		"a bloated stream":      {before: func(p parts) { p.Runs[0].Stdout.Sealed = Blob{all(9), 1 << 28} }, sealed: true, want: "size does not match"},
		"a test with outputs":   {before: func(p parts) { p.results[1].Outputs = p.Runs[1].Files }, want: "must not have outputs"},
		"a run too few":         {before: func(p parts) { p.Runs = p.Runs[:2] }, want: "2 runs, but the build has 3"},
		"readable in a market":  {sealed: true, want: "not encrypted"},
		"encrypted in private":  {before: func(p parts) { p.Runs[0].Stdout.Sealed = Blob{all(9), 54} }, want: "only non-empty streams"},
		"another stream":        {after: func(x *build.Annexed) { x.Streams[0].Digest[0]++ }, want: "do not match the worker's revealed result"},
		"a hidden stream":       {after: func(x *build.Annexed) { x.Streams = x.Streams[1:] }, want: "do not match the worker's revealed result"},
		"a compared test":       {after: func(x *build.Annexed) { x.Skipped[0] = 0 }, want: "do not match the worker's revealed result"},
		"a denied test":         {after: func(x *build.Annexed) { x.Tests[0] = 0 }, want: "do not match the worker's revealed result"},
		"more time to upload":   {after: func(x *build.Annexed) { x.BlobBytes += 1 << 30 }, want: "do not match the worker's revealed result"},
	} {
		a, actions, results := example()
		if c.before != nil {
			c.before(parts{a, results})
		}
		x := a.Claim(actions, results, never)
		if c.after != nil {
			c.after(&x)
		}
		if err := a.Check(&x, actions, results, c.sealed); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

// However many rows print, the opening fits into a commit for nine coordinators. A changed stream changes its digests.
func TestEveryOpeningFits(t *testing.T) {
	key, err := seal.NewKey(bytes.Repeat([]byte{7}, 32))
	if err != nil {
		t.Fatal(err)
	}
	public := key.Public()
	var coordinators []build.Coordinator
	for i := range byte(build.MaxRosterMembers) {
		coordinators = append(coordinators, build.Coordinator{ID: all(i), SealKey: public[:]})
	}
	for _, rows := range []int{1, 2, 66, 67, 128, 129, 150, 190, 199, build.MaxRows} {
		for _, loud := range []int{min(rows, build.MaxStreamDigests(rows)/2), rows} {
			a := &Annex{Runs: slices.Repeat([]Run{{TookMillis: 1}}, rows)}
			for i := range loud {
				a.Runs[i].Stdout, a.Runs[i].Stderr = printed("out"), printed("err")
			}
			actions, results := slices.Repeat([]*action.Action{{}}, rows), slices.Repeat([]*build.Manifest{{}}, rows)
			o := build.Opening{Signature: make([]byte, build.MaxSignatureBytes), Rows: make([]build.ID, rows), Annex: a.Claim(actions, results, never)}
			o.Work = build.Work{Millis: 1, Salted: all(5)}
			fullest := o
			fullest.Annex.Streams = make([]build.StreamDigest, build.MaxStreamDigests(rows))
			lodged, err := seal.Lodgement(coordinators, all(1), all(2), all(3), all(4), &fullest)
			if err != nil {
				t.Errorf("%d of %d rows print: %v", loud, rows, err)
			}
			commit := &build.Commit{Lodged: lodged, LeftOut: build.RowPlan(bytes.Repeat([]byte("t"), rows))}
			if n := len(wire.Encode(commit)); n > build.MaxPayloadBytes {
				t.Errorf("the commit of %d rows has %d bytes", rows, n)
			}
			if fits := 2*loud <= build.MaxStreamDigests(rows); fits != (o.Annex.Width == 1) {
				t.Errorf("%d of %d rows print, and a group has %d", loud, rows, o.Annex.Width)
			}
			a.Runs[rows-1].Stderr.Cut = true
			if slices.Equal(o.Annex.Streams, a.Claim(actions, results, never).Streams) {
				t.Errorf("%d of %d rows print, and the last is not covered", loud, rows)
			}
		}
	}
}

func TestASpoolKeepsTheFirstBytesAndEncryptsThem(t *testing.T) {
	s := Spool(filepath.Join(t.TempDir(), "spool"))
	if empty, err := s.Put(nil); err != nil || empty != (Stream{}) {
		t.Errorf("no bytes: %v %v", empty, err)
	}
	if _, err := os.Stat(string(s)); err == nil {
		t.Error("an empty stream made a directory")
	}
	w := s.Writer()
	w.maximum = 5
	fmt.Fprint(w, "abc")
	fmt.Fprint(w, "defg")
	stream, err := w.Close()
	if err != nil || stream != (Stream{Plain: printed("abcde").Plain, Cut: true}) {
		t.Fatalf("%v %v", stream, err)
	}
	a := &Annex{Runs: []Run{{Stderr: stream}}}
	if err := s.Seal(a, build.ID{}); !errors.Is(err, ErrKey) {
		t.Errorf("a key of zeros: %v", err)
	}
	key, _ := seal.NewKey(bytes.Repeat([]byte{7}, 32))
	if err := s.Seal(a, key.Public()); err != nil || len(a.Blobs()) != 1 {
		t.Fatal(err, a)
	}
	if err := a.Runs[0].Check(new(action.Action), new(build.Manifest), true); err != nil {
		t.Error(err)
	}
	stored, _ := s.Read(a.Blobs()[0])
	if plain, err := a.Runs[0].Stderr.Open(key, stored); err != nil || string(plain) != "abcde" || bytes.Contains(stored, plain) {
		t.Errorf("%q opens to %q: %v", stored, plain, err)
	}
	if _, err := Spool(filepath.Join(os.DevNull, "spool")).Put([]byte("a")); err == nil {
		t.Error("a stream that cannot be written is no error")
	}
}

func FuzzDecode(f *testing.F) {
	a, actions, results := example()
	f.Add(wire.Encode(a))
	f.Fuzz(func(t *testing.T, raw []byte) {
		a, err := Decode(raw)
		if err != nil {
			return
		}
		if !bytes.Equal(wire.Encode(a), raw) {
			t.Fatal("an annex has two encodings")
		}
		x := a.Name()
		if len(a.Runs) == len(actions) {
			x = a.Claim(actions, results, never)
			if err := wire.Decode(wire.Encode(&x), new(build.Annexed)); err != nil {
				t.Fatal(err)
			}
		}
		_ = a.Check(&x, actions, results, false)
	})
}
