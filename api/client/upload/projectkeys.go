package upload

import (
	"bytes"
	"context"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/api/client/farmdir"
	"gavel/cas/tree/secret"
	"gavel/internal/base/checkout"
)

// ofProject reports whether a private key, of a kind that gavel makes too, belongs to the
// sources, such as a test's key. It does if the commit has it, if its certificate is beside
// it, if a line of IgnoreName asks for it by name, or if git tracks it and no public key as
// gavel writes it is in the same directory.
func (s *selection) ofProject(p string, head []byte) bool {
	if s.commit {
		return slices.Contains(s.kept, p) || s.certified(p, head)
	}
	return s.certified(p, head) || s.levels[path.Dir(p)].ours.Asked(p) || s.tracked(p) && !s.besideOurs(p)
}

// besideOurs reports whether the directory of p has a key pair as gavel writes it: a key, and
// its public key under the same name with .pub.
func (s *selection) besideOurs(p string) bool {
	dir := filepath.Join(s.dir, path.Dir(p))
	beside, err := os.ReadDir(dir)
	return err != nil || slices.ContainsFunc(beside, func(e os.DirEntry) bool {
		name, public := strings.CutSuffix(filepath.Join(dir, e.Name()), ".pub")
		return public && farmdir.SecretAt(name) == secret.Key && bytes.HasPrefix(farmdir.Head(name+".pub"), []byte("-----BEGIN PUBLIC KEY-----"))
	})
}

// tracked reports whether git tracks a file, or one in a directory.
func (s *selection) tracked(p string) bool {
	f, _ := s.checkout.Lookup(p)
	return f.Tracked
}

// trackedIn returns the files below dir that git tracks: none without a repository, or without git.
func trackedIn(dir string) map[string]bool {
	out, err := askGit(dir, "ls-files", "-z")
	if err != nil {
		return nil
	}
	all := map[string]bool{}
	for name := range strings.SplitSeq(string(out), "\x00") {
		all[name] = true
	}
	return all
}

// askGit runs git in dir, and returns its output.
func askGit(dir string, args ...string) ([]byte, error) {
	return checkout.Git(context.Background(), dir, args...).Output()
}
