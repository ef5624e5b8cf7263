//go:build linux

package rebuild

import (
	"bytes"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/raftfsm/build"
)

// Results can be equal because the command failed here and on the farm. The report says so.
func TestRebuildOfAFailingCommandSaysSo(t *testing.T) {
	for _, c := range []struct {
		status build.Status
		code   uint32
		equal  bool
		says   string
	}{
		{build.StatusExited, 7, true, "the command failed, here and on the farm: it exited with status 7\n"},
		{build.StatusTimeout, 0, true, "the command failed, here and on the farm: timeout\n"},
		{build.StatusExited, 2, false, "the command failed here: it exited with status 2\n"},
		{build.StatusExited, 0, true, ""},
	} {
		var out bytes.Buffer
		r := &RebuildReport{Equal: c.equal, Status: c.status.String(), ExitCode: c.code}
		if err := r.print(&cli.Terminal{Out: &out, Err: &out}, &client.Tail{}, false); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(out.String(), c.says) || c.says == "" && strings.Contains(out.String(), "failed") {
			t.Errorf("%v %d: %s", c.status, c.code, &out)
		}
	}
}

// A package whose own tests fail in the sandbox (sed 4.9-1+deb12u1) was not made. Without
// these tests it equals the archive's package, but the message did not tell people to leave
// them out.
func TestRebuildDebSaysWhatToTryNext(t *testing.T) {
	made := publishedEntry{Path: "a.deb", Digest: "sha256:aa", Got: "sha256:bb"}
	for says, r := range map[string]*PublishedReport{
		"tools of that day": {Published: []publishedEntry{made}}, "--env DEB_BUILD_OPTIONS=nocheck": {Published: []publishedEntry{{Path: "a.deb", Digest: "sha256:aa"}}},
	} {
		adviseDeb(r)
		if len(r.Notes) != 1 || !strings.Contains(r.Notes[0], says) {
			t.Errorf("want %q: %q", says, r.Notes)
		}
	}
	equal := &PublishedReport{Equal: true, Published: []publishedEntry{made}}
	adviseDeb(equal)
	if len(equal.Notes) != 0 {
		t.Errorf("of an equal package it says %q", equal.Notes)
	}
}
