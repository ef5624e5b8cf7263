// Package execpath finds the file of a command. It is small enough for the first processes of sandboxes.
package execpath

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"strings"

	"golang.org/x/sys/unix"
)

// Find finds the file of a command as execvp(3) does. A name with a slash is the path
// of the file. Any other name is looked up in the PATH of env, not of this process. A file
// that exists but cannot be executed does not hide a later one. If there is no later one,
// the error is about that file.
func Find(name string, env []string) (string, error) {
	if strings.Contains(name, "/") {
		return name, nil
	}
	var blocked error
	for dir := range strings.SplitSeq(pathOf(env), ":") {
		if dir == "" {
			dir = "."
		}
		file := path.Join(dir, name)
		if dir == "." {
			file = "./" + name
		}
		info, err := os.Stat(file)
		switch {
		case err == nil && info.Mode().IsRegular() && unix.Access(file, unix.X_OK) == nil:
			return file, nil
		case err == nil && !info.IsDir():
			blocked = &fs.PathError{Op: "exec", Path: file, Err: fs.ErrPermission}
		case err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, unix.ENOTDIR):
			blocked = err
		}
	}
	if blocked != nil {
		return "", blocked
	}
	return "", fs.ErrNotExist
}

func pathOf(env []string) string {
	for _, kv := range env {
		if v, ok := strings.CutPrefix(kv, "PATH="); ok {
			return v
		}
	}
	return ""
}
