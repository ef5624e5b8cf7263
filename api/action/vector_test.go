package action

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

var updateVector = flag.Bool("update-shift", false, "rewrite testdata/shift.json")

// shiftVector returns the shift that docs/spec/PROTOCOL.md describes, by the names that it has there. Values that are
// no text are in hex.
func shiftVector(t *testing.T) map[string]string {
	var rows []*Action
	for _, script := range []string{"echo a >out", "sleep 60", "exit 3"} {
		rows = append(rows, &Action{Argv: []string{"sh", "-c", script}, Outputs: []string{"out"}, Root: "host", TimeoutMillis: 600_000, InputRoot: cas.Of(nil)})
	}
	shift, blobs, err := NewShift(rows, 30_000)
	if err != nil {
		t.Fatal(err)
	}
	results := []*build.Manifest{
		{Status: build.StatusExited, Outputs: []build.Output{{Path: "out", Type: build.OutputFile, Digest: cas.Of([]byte("a\n")).Sum(), Size: 2}}},
		{Status: build.StatusTimeout},
		{Status: build.StatusExited, ExitCode: 3},
	}
	m, ends, err := Joined(results)
	if err != nil {
		t.Fatal(err)
	}
	all := func(b byte) build.ID { return build.ID(bytes.Repeat([]byte{b}, 32)) }
	o := build.Opening{Summary: m.Summarise(), Nonce: all(4), Rows: RowDigests(rows, results)}
	log := RowLog{Took: 7 * time.Millisecond, Text: []byte("hello\n")}
	v := map[string]string{
		"action": shift.Digest.Hash, "input root": shift.InputRoot.Hash, "ends": string(ends), "left out": string(build.LeavingOut(results)),
		"result": fmt.Sprintf("%x", o.Summary.Digest()), "commitment": fmt.Sprintf("%x", o.Commitment(all(1), all(2), all(3))), "log": string(log.Append(nil, 0)),
		"bytes of the manifest": hex.EncodeToString(m.Bytes()), "bytes of the opening": hex.EncodeToString(wire.Encode(&o)),
	}
	for d, raw := range blobs {
		v["bytes of blob "+d.Hash] = hex.EncodeToString(raw)
	}
	for i, r := range rows {
		v[fmt.Sprint("action of row ", i)], v[fmt.Sprint("digest of row ", i)] = r.Digest.Hash, hex.EncodeToString(o.Rows[i][:])
	}
	return v
}

// The code makes the vector in testdata, and the docs show all of it but the encodings.
func TestTheVectorOfAShift(t *testing.T) {
	const file = "../../testdata/shift.json"
	v := shiftVector(t)
	got, err := json.MarshalIndent(v, "", "  ")
	got = append(got, '\n')
	if err == nil && *updateVector {
		err = os.WriteFile(file, got, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	if want, err := os.ReadFile(file); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s has another vector (%v); the code makes\n%s", file, err, got)
	}
	docs, err := os.ReadFile("../../docs/spec/PROTOCOL.md")
	if err != nil {
		t.Fatal(err)
	}
	for name, value := range v {
		shown := fmt.Sprintf("%-16s %s\n", name, value)
		if strings.Contains(value, "\n") {
			shown = "```\n" + value + "```"
		}
		if !strings.HasPrefix(name, "bytes of") && !strings.Contains(string(docs), shown) {
			t.Errorf("docs/spec/PROTOCOL.md lacks %q", shown)
		}
	}
}
