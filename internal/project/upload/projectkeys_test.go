package upload

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"gavel/internal/base/gitcheckout"
	"gavel/internal/testkit/files"
	"gavel/verify/keys"
)

// A test's private key looks like one of gavel's. It is uploaded if git tracks it or if
// .gavelignore asks for it. A key that is beside its public key, as gavel writes it, is not
// uploaded, even if git tracks it.
func TestKeysOfTheProject(t *testing.T) {
	dir, made := t.TempDir(), filepath.Join(t.TempDir(), "key")
	if _, err := keys.Create(made, keys.ECDSAP256); err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(made)
	if err != nil {
		t.Fatal(err)
	}
	key := string(content)
	files.Write(t, dir, map[string]string{"testdata/jwt.pem": key, "testdata/new.pem": key, "other/asked.pem": key, "other/wild.pem": key, "other/.gavelignore": "!/asked.pem\n!*.pem\n", "mine/x": ""})
	if _, err := keys.Create(filepath.Join(dir, "mine/alice"), keys.Ed25519); err != nil {
		t.Fatal(err)
	}
	const left = "not uploaded: "
	for _, c := range []struct {
		git  []string
		want []string
		says string
	}{
		{nil, []string{"other/asked.pem"}, left + "mine/alice, other/wild.pem, testdata/jwt.pem, testdata/new.pem (gavel's private keys and other secrets)\n" +
			"if a build needs such a file, and others may read it, add a line such as this to .gavelignore: !/other/wild.pem\n"},
		{[]string{"mine/alice", "mine/alice.pub", "testdata/jwt.pem", "other/wild.pem"}, []string{"other/asked.pem", "other/wild.pem", "testdata/jwt.pem"},
			left + "mine/alice, testdata/new.pem (gavel's private keys and other secrets)\n" +
				"if a build needs such a file, and others may read it, add a line such as this to .gavelignore: !/testdata/new.pem\n"},
	} {
		want := map[string]int64{"other/.gavelignore": 0, "mine/x": 0, "mine/alice.pub": 0}
		for _, p := range c.want {
			want[p] = 0
		}
		s := &selection{dir: dir}
		if c.git != nil {
			files.GitIn(t, dir, "init", "-q")
			files.GitIn(t, dir, append([]string{"add"}, c.git...)...)
			if s.checkout, err = gitcheckout.Open(t.Context(), dir); err != nil {
				t.Fatal(err)
			}
		}
		if got := selected(t, s); !reflect.DeepEqual(got, want) {
			t.Errorf("git %v: inputs are %v, want %v", c.git, got, want)
		}
		var said bytes.Buffer
		s.reportExcluded(files.SayTo(&said))
		if said.String() != c.says {
			t.Errorf("git %v: it says %q, want %q", c.git, said.String(), c.says)
		}
	}
}
