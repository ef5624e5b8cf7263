package detect

import (
	"testing"
	"testing/fstest"
)

func TestAJobIsCommitlessUnlessItsFilesReadTheCommit(t *testing.T) {
	const (
		makefile = "app:\n\ttouch app\ntest:\n\t./app\n"
		goTest   = "package app\nfunc TestA(t *testing.T) {}\n"
		pyTest   = "def test_a(): pass\n"
	)
	for name, c := range map[string]struct {
		files       map[string]string
		build, test bool
	}{
		"make":                        {map[string]string{"Makefile": makefile, "README.md": "git describe", ".gitignore": ".git/"}, true, true},
		"make with git describe":      {map[string]string{"Makefile": "V = $(shell git -C . describe)\n" + makefile}, false, false},
		"a script that reads .git":    {map[string]string{"Makefile": makefile, "tools/version.sh": "cat .git/HEAD"}, false, false},
		"a script in a hidden folder": {map[string]string{"Makefile": makefile, ".ci/version.sh": "git describe"}, false, false},
		"a source with the date":      {map[string]string{"Makefile": makefile, "src/main.c": "puts(__DATE__);"}, false, false},
		"a Go program":                {map[string]string{"go.mod": "module a", "a.go": "package main", "a_test.go": goTest, "Makefile": "git describe"}, false, true},
		"a Go library":                {map[string]string{"go.mod": "module a", "a.go": "package app", "a_test.go": goTest}, true, true},
		"a Go test that starts git":   {map[string]string{"go.mod": "module a", "a.go": "package app", "a_test.go": goTest + `exec.Command("git", x)`}, false, false},
		"a wheel":                     {map[string]string{"setup.py": "", "test_a.py": pyTest}, false, true},
		"a wheel with the tag's name": {map[string]string{"setup.py": "setup(use_scm_version=True)", "test_a.py": pyTest}, false, false},
	} {
		files := fstest.MapFS{}
		for path, text := range c.files {
			files[path] = &fstest.MapFile{Data: []byte(text)}
		}
		p, err := look(files, nil)
		if err != nil || p.Commitless != c.build || p.Test.Commitless != c.test {
			t.Errorf("%s: %+v, %v; want %t for the build and %t for the tests", name, p, err, c.build, c.test)
		}
	}
}
