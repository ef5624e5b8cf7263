package buildevents

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/internal/protocol/buildlog"
)

// in encodes a field with a string, or with a message of the given fields.
func in(number protowire.Number, parts ...string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), strings.Join(parts, "")))
}

func num(number protowire.Number, value uint64) string {
	return string(protowire.AppendVarint(protowire.AppendTag(nil, number, protowire.VarintType), value))
}

func printed(text string) string { return in(3, in(2, text)) }

// read returns the notes of a stream in words, and its console.
func read(t testing.TB, events ...string) (notes []string, console string) {
	owner, err := seal.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	order := bytes.Repeat([]byte{7}, 32)
	key, err := buildlog.KeyOf(owner, order)
	if err != nil {
		t.Fatal(err)
	}
	var parts []*gavelv1.InvocationNote
	r := NewReader("run", &Key{key.Public(), order}, func(n *gavelv1.InvocationNote) {
		if n.Kind != gavelv1.InvocationNote_KIND_CONSOLE {
			notes = append(notes, strings.Join(strings.Fields(fmt.Sprint(n.Kind, " ", n.Target, " ", n.Detail, " ", n.RunMillis)), " "))
			return
		}
		if len(n.Console) > MaxSealedBytes || len(parts) > 0 && n.Sequence <= parts[len(parts)-1].Sequence {
			t.Errorf("part %d has %d bytes, or is out of order", n.Sequence, len(n.Console))
		}
		parts = append(parts, n)
	})
	for i, e := range events {
		r.Read(int64(i+1), []byte(e))
	}
	r.Close()
	text, err := OpenConsole(owner, "run", parts)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := OpenConsole(key, "run", parts); err == nil && len(parts) > 0 {
		t.Error("another key decrypts the console")
	}
	return notes, string(text)
}

var commit = strings.Repeat("c0", 20)

// run has a secret in each place where Bazel puts options, headers or the environment.
var run = []string{
	in(2, in(4, in(1, "//a/..."), in(1, "-//a:b"))) + in(5, num(2, 1000), in(4, "--remote_header=SECRET"), in(5, "test"), in(6, "/home/SECRET")),
	in(12, in(1, "--client_env=KEY=SECRET")), in(22, in(1, "SECRET")), in(13, in(3, "--remote_header=SECRET")), in(17, in(4, in(1, "SECRET"))),
	in(16, in(1, in(1, "TOKEN"), in(2, strings.Repeat("5e", 20))), in(1, in(1, "GIT_COMMIT"), in(2, "SECRET")), in(1, in(1, "COMMIT_SHA"), in(2, commit))),
	printed("options: --jobs=2 --remote_hea"), printed("der=authorization=Bearer SECRET\n --action_env KEY=SECRET\n[1 / 2] bar\n\r\x1b[1AERROR: no"),
	in(7, in(9, "SECRET")),
	in(1, in(5, in(1, "//a:ok"))) + in(8, num(1, 1)), in(1, in(5, in(1, "//a:bad"))) + in(8),
	in(1, in(16, in(1, "//a:typo"))) + in(4, num(1, 6), in(2, "SECRET")), in(1, in(5, in(1, "//a:skipped"))) + in(4, num(1, 7)),
	in(1, in(7, in(1, "//a:t"))) + in(9, num(5, 4), num(9, 70)),
	in(14, num(2, 3500), in(3, num(2, 3))),
}

func TestOnlyTheAllowListIsRead(t *testing.T) {
	notes, console := read(t, run...)
	want := []string{
		"KIND_STATE running 0", "KIND_COMMAND test //a/... -//a:b 0", "KIND_COMMIT " + commit + " 0", "KIND_TARGET //a:ok built 0",
		"KIND_TARGET //a:bad failed 0", "KIND_TARGET //a:typo failed 0", "KIND_TEST //a:t failed 70", "KIND_STATE failed 2500",
	}
	if !slices.Equal(notes, want) {
		t.Errorf("the notes are %q, want %q", notes, want)
	}
	const withheld = " [withheld to the end of the line]\n"
	if want := "options: --jobs=2 --remote_header" + withheld + " --action_env" + withheld + "ERROR: no\n"; console != want {
		t.Errorf("the console is %q, want %q", console, want)
	}
}

func TestHowAStreamEnds(t *testing.T) {
	for event, want := range map[string]string{in(14, in(3, in(1, "SUCCESS"))): Succeeded, in(14): Failed, "\xff": Ended} {
		if notes, _ := read(t, event); notes[len(notes)-1] != "KIND_STATE "+want+" 0" {
			t.Errorf("%q gives %q, want %s", event, notes, want)
		}
	}
}

func TestALongConsoleKeepsItsEnds(t *testing.T) {
	filler := printed(strings.Repeat(strings.Repeat("x", 999)+"\n", 700))
	_, console := read(t, printed("first\n"), filler, filler, filler, printed("ERROR: last\n"))
	if len(console) > headBytes+tailBytes+100 || !strings.HasPrefix(console, "first\n") || !strings.HasSuffix(console, "ERROR: last\n") || !strings.Contains(console, "left out") {
		t.Errorf("the console has %d bytes, and ends with %q", len(console), console[len(console)-40:])
	}
}

func FuzzEvent(f *testing.F) {
	for _, event := range run {
		f.Add(event)
	}
	f.Fuzz(func(t *testing.T, event string) { read(t, event, event) })
}

func TestVariablesAndPasswordsAreWithheld(t *testing.T) {
	_, console := read(t, printed(`ERROR: Step failed: (Exit 1): sh failed: error executing command
  (cd /root && \
  exec env - \
    KEY=SECRET \
    PEM='SECRET it'\''s
  SECRET
SECRET' \
    LAST='SEC RET' \
  /bin/sh -c 'exit 1')
    x=1 is the command's own line
fetching https://ann:SECRET@example.org/a@b
`))
	want := `ERROR: Step failed: (Exit 1): sh failed: error executing command
  (cd /root && \
  exec env - \
    KEY=[withheld] \
    PEM=[withheld] \
    LAST=[withheld] \
  /bin/sh -c 'exit 1')
    x=1 is the command's own line
fetching https://[withheld]@example.org/a@b
`
	if console != want {
		t.Errorf("the console is\n%s", console)
	}
}

// Without gathering, these lines would be more parts than a page decrypts.
func TestManyShortEventsStayWhole(t *testing.T) {
	if _, console := read(t, slices.Repeat([]string{printed("line\n")}, 2*maxParts)...); console != strings.Repeat("line\n", 2*maxParts) {
		t.Errorf("the console has %d lines of %d", strings.Count(console, "\n"), 2*maxParts)
	}
}

// A gap in the console can end inside the value of a variable that has several lines.
func TestNoSecretFollowsAGap(t *testing.T) {
	w, got := redactor{afterGap: true}, ""
	for _, line := range []string{"ret", "more secret' \\", "    TOKEN=secret \\", "  cc a.c)", "\x1b[31m\x1b[1mERROR: \x1b[0mno", "a.c:1"} {
		got += string(w.redactLine([]byte(line)))
	}
	if want := "[gavel has left out a part of this console]\n\x1b[31m\x1b[1mERROR: \x1b[0mno\na.c:1\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBranchCommitAndInterruption(t *testing.T) {
	item := func(key, value string) string { return in(1, in(1, key), in(2, value)) }
	status := in(16, item("STABLE_GIT_BRANCH", "refs/heads/a/b"), item("BUILD_SCM_REVISION", commit))
	for want, events := range map[string][]string{
		"KIND_BRANCH a/b 0|KIND_COMMIT " + commit + " 0":  {status},
		"KIND_BRANCH main 0|KIND_COMMIT " + commit + " 0": {in(26, item("BRANCH_NAME", "main"), item("TOKEN", "SECRET")), status},
		"KIND_COMMIT c0ffee1 0":                           {in(26, item("GIT_BRANCH", "HEAD"), item("BRANCH_NAME", "a\nb"), item("BRANCH_NAME", "https://u:p@h"), item("COMMIT_SHA", "c0ffee1"))},
	} {
		notes, _ := read(t, append(events, in(14, in(3, in(1, "INTERRUPTED"), num(2, 8))))...)
		if got := strings.Join(notes[1:], "|"); got != want+"|KIND_STATE cancelled 0" {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
