//go:build linux

package upload

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"

	"gavel/internal/base/gitcheckout"
	"gavel/internal/farmdir"
	"gavel/internal/project/safegitconfig"
)

// SelectImage decides which files of an image's root directory stay at home, by the rules for a build's inputs, and
// names them to o. Files that git ignores, and links, stay in the image.
//
// instead maps each such path to "", or to the directory that replaces a git directory. Call done once the image is packed.
func (o *Observer) SelectImage(ctx context.Context, dir string) (instead map[string]string, done func(), err error) {
	if farmdir.CheckSources(dir) != nil || isGitDir(dir) {
		return nil, nil, errors.New("it is a farm's directory, a part of one or a git directory, and everybody who may submit builds could read it")
	}
	s := &selection{dir: dir}
	s.checkout, _ = gitcheckout.Open(ctx, dir) // without git's answer, no file counts as tracked
	if err := s.findTop(); err != nil {
		return nil, nil, err
	}
	instead = map[string]string{IgnoreName: ""}
	if err = s.walkImage(ctx, instead); err == nil {
		err = s.replaceImageGitDirs(ctx, instead)
	}
	if err != nil {
		s.close()
		return nil, nil, err
	}
	s.reportExcluded(o.Tell)
	o.tellAllSecrets(s.sendable())
	return instead, s.close, nil
}

// walkImage adds the paths that stay at home to `instead`.
func (s *selection) walkImage(ctx context.Context, instead map[string]string) error {
	var links []string
	err := filepath.WalkDir(s.top, func(local string, e fs.DirEntry, err error) error {
		if err != nil || local == s.top || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		p := strings.TrimPrefix(local[len(s.top):], "/")
		out, err := s.leaveOutOfImage(p, e)
		switch {
		case out && e.IsDir():
			instead[p] = ""
			return fs.SkipDir
		case out:
			instead[p] = ""
		case e.Type()&fs.ModeSymlink != 0:
			links = append(links, p)
		case e.IsDir() && isMounted(s.top, p):
			return fs.SkipDir // an image has no files of other file systems, such as a chroot's /proc
		}
		return err
	})
	for _, p := range links {
		for _, target := range s.behindLink(p, s.followInImage) {
			if _, known := instead[target]; !known {
				instead[target], s.secrets = "", append(s.secrets, target)
			}
		}
	}
	return err
}

// maxLinkHops is how many links Linux follows in one path.
const maxLinkHops = 40

// followInImage is like followLinks, but s.top is the root for absolute links and for "..".
func (s *selection) followInImage(p string) (target string, ok bool) {
	target = "/"
	names := strings.Split(p, "/")
	for hops := 0; len(names) > 0 && hops <= maxLinkHops; {
		next := path.Join(target, names[0])
		names = names[1:]
		link, err := os.Readlink(filepath.Join(s.top, next))
		if errors.Is(err, syscall.EINVAL) { // it is no link
			target = next
			continue
		}
		if err != nil {
			return "", false
		}
		if path.IsAbs(link) {
			target = "/"
		}
		names = append(strings.Split(link, "/"), names...)
		hops++
	}
	return path.Join(".", target), len(names) == 0
}

func (s *selection) leaveOutOfImage(p string, e fs.DirEntry) (bool, error) {
	at, err := s.level(path.Dir(p))
	if err != nil {
		return false, err
	}
	local := filepath.Join(s.dir, p)
	switch {
	case at.ours.Ignored(p, e.IsDir()):
		s.named++
	case e.IsDir() && farmdir.IsFarm(local):
		s.farms = append(s.farms, p)
	case s.skipGitDir(p, e.IsDir()), at.inGitDir && !e.IsDir() && !s.tracked(p):
	case !e.Type().IsRegular():
		return false, nil
	default:
		head := farmdir.Head(local)
		switch {
		case s.skipSecret(p, head):
		case (safegitconfig.Named(p) || safegitconfig.Resembles(head)) && safegitconfig.In(head) == safegitconfig.Found:
			s.credentials = append(s.credentials, p)
		default:
			return false, nil
		}
	}
	return true, nil
}

// replaceImageGitDirs writes the replacements of the image's git directories, and puts them into `instead`.
func (s *selection) replaceImageGitDirs(ctx context.Context, instead map[string]string) error {
	written, err := s.writeGitDirs(ctx, 0, func(p string) (int64, bool) {
		info, err := os.Lstat(filepath.Join(s.dir, p))
		if _, out := instead[p]; out || err != nil {
			return 0, false
		}
		return info.Size(), true
	})
	if err != nil || written == "" {
		return err
	}
	for p := range instead {
		if exists(written, p) {
			instead[p] = filepath.Join(written, p)
		}
	}
	return filepath.WalkDir(written, func(name string, e fs.DirEntry, err error) error { // whatever the umask is
		if err != nil {
			return err
		}
		if e.IsDir() {
			return os.Chmod(name, 0o755)
		}
		return os.Chmod(name, 0o644)
	})
}

// isMounted reports whether the directory p below top lies on another device than top.
func isMounted(top, p string) bool {
	var above, dir syscall.Stat_t
	return syscall.Stat(top, &above) == nil && syscall.Stat(filepath.Join(top, p), &dir) == nil && above.Dev != dir.Dev
}
