package upload

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/api/client/farmdir"
	"gavel/api/client/internal/gitconfig"
	"gavel/api/refusal"
	"gavel/api/words"
	"gavel/cas/tree/secret"
)

// maxImageKeyBytes is the size of the largest files in an image that are checked for private keys. Keys are far
// smaller, and a root file system has tens of thousands of larger files.
const maxImageKeyBytes = 8 << 10

// RefusePrivate returns an error if an image's root directory contains a farm's directory, gavel's private keys or
// git's credentials. Unlike with inputs, such files cannot simply be left out, because an image's digest covers the
// whole directory.
func RefusePrivate(source string) error {
	dir, named := strings.CutPrefix(source, "dir:")
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return nil // image.Open reports what is wrong
	}
	if _, err := os.Stat(filepath.Join(dir, "index.json")); err == nil && !named {
		return nil
	}
	s := &selection{dir: dir}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return nil // the image may not need it, or image.Open reports the error
		}
		p, err := filepath.Rel(dir, path)
		if err != nil {
			return err
		}
		if e.IsDir() && farmdir.IsFarm(path) {
			s.farms = append(s.farms, p)
			return fs.SkipDir
		}
		if info, err := e.Info(); err != nil || !info.Mode().IsRegular() || info.Size() > maxImageKeyBytes {
			return nil
		}
		head := farmdir.Head(path)
		if secret.Of(head) != secret.None && !s.hasCertificate(p, head) {
			s.keys = append(s.keys, p)
		}
		if (gitconfig.Named(p) || underDotGit(p) && !strings.Contains(p, "/objects/")) && gitconfig.In(head) == gitconfig.Found {
			s.credentials = append(s.credentials, p)
		}
		return nil
	})
	if private := slices.Concat(s.farms, s.keys); err == nil && len(private) > 0 {
		err = fmt.Errorf("the image contains a farm's directory or gavel's private keys at %s", words.Paths(private))
	}
	if err == nil && len(s.credentials) > 0 {
		err = fmt.Errorf("there are credentials for git in %s", words.Paths(s.credentials))
	}
	if err != nil {
		return refusal.Because(fmt.Errorf("reading the image %s: %w. Everybody who may submit builds could read those files. Nothing was added. Move them to another place and try again", source, err))
	}
	return nil
}
