package check

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"gavel/internal/proof/lineage"
	"gavel/verify/attest"
)

// gavel verify BUILD once checked the whole dossier for each output. For 10,000 outputs it had not ended after nine
// minutes.
func TestOutputsThatAreListedAlikeNeedOneCheck(t *testing.T) {
	type file struct{ path, content string }
	listed := func(files ...file) listing {
		names := map[string][]string{}
		for _, f := range files {
			sum := fmt.Sprintf("%x", sha256.Sum256([]byte(f.content)))
			names[sum] = append(names[sum], f.path)
		}
		return listingOf(names)
	}
	var many []file
	for i := range 200 {
		many = append(many, file{fmt.Sprint("o/", i), fmt.Sprint(i / 2)})
	}
	a, b, c := file{"a", "1"}, file{"b", "2"}, file{"c", "3"}
	shift := []file{
		{attest.EndsSubject, "ends"}, {"outputs/0000/a", "1"}, {"outputs/0000/b", "2"}, {"outputs/0000/shared", "3"},
		{"outputs/0001/a", "4"}, {"outputs/0001/b", "5"}, {"outputs/0001/shared", "3"},
	}
	for name, test := range map[string]struct {
		outputs    []file
		statements []listing
		want       []string
	}{
		"honest":                   {many, []listing{listed(many...), listed(many...)}, []string{"o/0"}},
		"changed files":            {[]file{a, {"b", "x"}, {"c", "y"}}, []listing{listed(a, b, c)}, []string{"a", "b", "c"}},
		"a provenance lacks files": {[]file{a, b, c}, []listing{listed(a, b, c), listed(a, b)}, []string{"a", "c"}},
		"an unreadable bundle":     {[]file{a, b}, []listing{listed(), listed(a, b)}, []string{"a", "b"}},
		"rows": {shift, []listing{listed(shift...)},
			[]string{attest.EndsSubject, "outputs/0000/a", "outputs/0000/shared", "outputs/0001/a", "outputs/0001/shared"}},
		"the bytes of another row": {[]file{shift[1], {"outputs/0000/b", "5"}}, []listing{listed(shift...)}, []string{"outputs/0000/a", "outputs/0000/b"}},
	} {
		dir := t.TempDir()
		var paths []string
		for _, f := range test.outputs {
			at := filepath.Join(dir, f.path)
			if err := os.MkdirAll(filepath.Dir(at), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(at, []byte(f.content), 0o600); err != nil {
				t.Fatal(err)
			}
			paths = append(paths, f.path)
		}
		if got, err := representatives(test.statements, dir, paths); err != nil || !slices.Equal(got, test.want) {
			t.Errorf("%s: the files to check are %q (%v), want %q", name, got, err, test.want)
		}
	}
}

func TestOutputsThatTheSameStepsMadeNeedOneCheck(t *testing.T) {
	f := newFarm(t)
	f.Alone(once, task{In: sources, Out: files{"lib": "lib"}})
	out := files{"copy": "lib"}
	for i := range 100 {
		out[fmt.Sprintf("o%02d", i)] = fmt.Sprint(i)
	}
	r := f.saved(t, f.Alone(once, task{In: files{"lib": "lib"}, Out: out}), "0")
	for path, content := range out {
		must(0, os.WriteFile(path, []byte(content), 0o600))
	}
	paths, proved := slices.Sorted(maps.Keys(out)), f.All()
	proved.File = sha256.Sum256([]byte("50"))
	for name, test := range map[string]struct {
		graph []byte
		want  []string
	}{
		"an earlier step made one too": {must(lineage.Encode(f.All())), []string{"copy", "o00"}},
		"the proof of one file":        {must(lineage.Encode(proved)), []string{"copy", "o00", "o50"}},
		"an unreadable graph":          {[]byte("?"), paths},
	} {
		must(0, os.WriteFile(lineage.GraphFile, test.graph, 0o600))
		if got := must(r.Representatives(".", paths)); !slices.Equal(got, test.want) {
			t.Errorf("%s: the files to check are %q, want %q", name, got, test.want)
		}
	}
}
