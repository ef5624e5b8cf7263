package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/prooftest"
)

func TestAFileIsCheckedWithItsProof(t *testing.T) {
	f := prooftest.New(t)
	f.Shift(audittest.Script{}, false, prooftest.Task{In: prooftest.Files{"a.c": "a\n"}, Out: prooftest.Files{"bazel-out/a.o": "A"}})
	f.Alone(audittest.Script{Validators: 2}, prooftest.Task{In: prooftest.Files{"bazel-out/a.o": "A"}, Out: prooftest.Files{"bazel-out/app": "app"}})
	proof, err := lineage.Encode(check.Narrow(f.All(), sha256.Sum256([]byte("app"))))
	t.Chdir(t.TempDir())
	for name, content := range map[string][]byte{
		"app": []byte("app"), "p": proof, "cut": proof[:len(proof)-1], "policy": []byte(`{"type": "gavel.policy/v1", "min_validators": 2}`),
		"lax": []byte(`{"type": "gavel.policy/v1", "simulated": true, "verdicts": ["agreed", "unsampled"]}`), "status": f.All().Status,
	} {
		err = errors.Join(err, os.WriteFile(name, content, 0o644))
	}
	out, failed := exec.Command("sh", "-ec", `for c in a b; do mkdir -p $c/ws; echo $c >$c/ws/a.c; git -C $c init -q; git -C $c add .
		git -C $c -c user.name=a -c user.email=a@example.org commit -qm first; done`).CombinedOutput()
	if err := errors.Join(err, failed); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, c := range []struct {
		args, says string
		status     int
	}{
		{"app --proof p --strict=false", "genuine, but not built again, and from a farm that you have not named, and ", exitGood},
		{"--proof=p app -v --source a --strict=false", "\n  - ws/a.c sha256:", exitGood},
		{"app --proof p --source b/ws", "differs from the commit", exitBad},
		{fmt.Sprintf("app --proof p --json --cluster %x", f.World.Cluster), `"named":true`, exitShort},
		{"app --proof p", "NOT verified (from a farm that you have not named): app", exitShort},
		{"app --proof p --strict --strict", "NOT verified (", exitShort},
		{"app --proof p --strict --strict=false", "takes one value", exitUnusable},
		{"--validators 3 app --proof p --validators 0", "takes one value", exitUnusable},
		{"app --proof p --proof cut", "takes one value", exitUnusable},
		{"app --proof p --policy policy", "min_validators", exitBad},
		{"app --proof p --status app", "the status list that you gave", exitBad},
		{fmt.Sprintf("app --strict=false --proof p --policy lax --policy lax --status status --status status --cluster %x", f.World.Cluster), "genuine", exitGood},
		{fmt.Sprintf("app --proof p --policy policy --policy lax --cluster %x", f.World.Cluster), "min_validators", exitBad},
		{fmt.Sprintf("app --proof p --policy lax --policy policy --cluster %x", f.World.Cluster), "min_validators", exitBad},
		{"app --proof p --status app --status status", "the status list that you gave", exitBad},
		{"app --proof p --status status --status app", "the status list that you gave", exitBad},
		{"app --proof p --status= --status status", "empty value", exitUnusable},
		{fmt.Sprintf("app --strict=false --proof p --recovery %x", f.World.Cluster), "genuine", exitGood},
		{"app --proof cut", "checksum is wrong", exitBad},
		{"p --proof app", "is not a file from gavel prove", exitBad},
		{"cut --proof p", "for another file", exitBad},
		{"app --proof missing", "reading the proof", exitUnusable},
		{"app --proof p --source missing", "is no clone", exitUnusable},
		{"--proof p", "one FILE", exitUnusable},
		{"--proof --help", "-source CLONE", exitGood},
	} {
		var out bytes.Buffer
		if got := run(t.Context(), strings.Fields(c.args), &out, &out, false); got != c.status || !strings.Contains(out.String(), c.says) {
			t.Errorf("%s: exit status %d, want %d and %q:\n%s", c.args, got, c.status, c.says, &out)
		}
	}
}
