package upload

import (
	"bytes"
	"context"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/cas/tree/secret"
	"gavel/internal/base/gitcheckout"
	"gavel/internal/farmdir"
)

// isProjectKey reports whether a private key, of a kind that gavel also generates, is not gavel's but the project's, such
// as a test key. That is so if the commit contains the key, if its certificate is in the same directory, or if a "!"
// line in .gavelignore names it. It is also so if git tracks the key and its directory has no key pair in gavel's
// format.
func (s *selection) isProjectKey(p string, head []byte) bool {
	if s.commit {
		return slices.Contains(s.kept, p) || s.hasCertificate(p, head)
	}
	return s.hasCertificate(p, head) || s.levels[path.Dir(p)].ours.Asked(p) || s.tracked(p) && !s.hasGavelKeyPair(p)
}

// hasGavelKeyPair reports whether the directory of p has a key pair in gavel's format: a private key, and its public key
// under the same name with .pub.
func (s *selection) hasGavelKeyPair(p string) bool {
	dir := filepath.Join(s.dir, path.Dir(p))
	beside, err := os.ReadDir(dir)
	return err != nil || slices.ContainsFunc(beside, func(e os.DirEntry) bool {
		name, public := strings.CutSuffix(filepath.Join(dir, e.Name()), ".pub")
		return public && farmdir.SecretAt(name) == secret.Key && bytes.HasPrefix(farmdir.Head(name+".pub"), []byte("-----BEGIN PUBLIC KEY-----"))
	})
}

// tracked reports whether git tracks the file p, or any file in the directory p.
func (s *selection) tracked(p string) bool {
	f, _ := s.checkout.Lookup(p)
	if at := s.levels[path.Dir(p)]; at.nested != nil && !f.Tracked {
		f, _ = at.nested.Lookup(below(at.nestedAt, p))
	}
	return f.Tracked
}

// trackedIn returns the files below dir that git tracks. It returns none if dir is not in a repository, or if git is
// not installed.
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
	return gitcheckout.Git(context.Background(), dir, args...).Output()
}
