//go:build linux

package protecteddirs

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"
)

// location names a directory or a file by its file system, so it is the same through every bind mount.
type location struct{ device, path string }

func (l location) within(outer location) bool {
	return l.device == outer.device && within(l.path, outer.path)
}

// within reports whether the clean path p is dir or lies below it.
func within(p, dir string) bool {
	return strings.HasPrefix(p+"/", strings.TrimSuffix(dir, "/")+"/")
}

// mount is a line of proc_pid_mountinfo(5).
type mount struct {
	source location
	point  string
}

type mounts []mount

func parseMounts(mountinfo string) (all mounts) {
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace
	for line := range strings.Lines(mountinfo) {
		if f := strings.Split(line, " "); len(f) > 4 {
			all = append(all, mount{location{f[2], unescape(f[3])}, unescape(f[4])})
		}
	}
	return all
}

// locate returns the location of a path without symlinks.
func (all mounts) locate(real string) location {
	var nearest mount // a chroot has no line for its root
	for _, m := range all {
		if within(real, m.point) && len(m.point) >= len(nearest.point) {
			nearest = m
		}
	}
	return location{nearest.source.device, filepath.Join("/", nearest.source.path, strings.TrimPrefix(real, nearest.point))}
}

// resolve returns the absolute path of name without symlinks. The end of name need not exist, or be accessible.
func resolve(name string) (string, error) {
	abs, err := filepath.Abs(name)
	if err != nil {
		return "", err
	}
	real, err := filepath.EvalSymlinks(abs)
	if abs != "/" && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ENOTDIR)) {
		real, err = resolve(filepath.Dir(abs))
		real = filepath.Join(real, filepath.Base(abs))
	}
	return real, err
}
