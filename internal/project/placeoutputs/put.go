package placeoutputs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"gavel/cas/tree"
	"gavel/internal/project/upload"
)

// Put writes one result to a path that has no file, or has that result already.
func Put(root *os.Root, m upload.Made) error {
	if m.Type != tree.Dir && fingerprintAt(root, m.Path) == fingerprint(m.Entry) {
		return nil
	}
	return put(root, m, nil, "")
}

// put writes one result through a temporary file and a rename. It replaces only a file that matches the baseline.
// prepared is a file in root that has the result already, or "".
//
// BUG(placing): An edit that is saved between the last check and the rename is lost. Editors and git take no lock.
func put(root *os.Root, m upload.Made, b baseline, prepared string) error {
	if m.Type == tree.Dir {
		if now := fingerprintAt(root, m.Path); now != "" && now != b[m.Path] {
			return errChanged
		}
		return root.MkdirAll(m.Path, 0o777)
	}
	if err := checkReplaceable(root, m.Path); err != nil {
		return err
	}
	if err := root.MkdirAll(path.Dir(m.Path), 0o777); err != nil {
		return err
	}
	temp := tempIn(path.Dir(m.Path))
	var err error
	if m.Type == tree.Symlink {
		err = root.Symlink(m.Target, temp)
	} else if prepared == "" || root.Rename(prepared, temp) != nil {
		err = copyIn(root, temp, m)
	}
	if err == nil && !b.intact(root, m.Path) { // the check comes last, because copying takes time
		err = errChanged
	}
	if err == nil {
		err = root.Rename(temp, m.Path)
	}
	if err != nil {
		_ = root.Remove(temp) // it may not exist
	}
	return err
}

// checkReplaceable returns an error if something other than a file or link is at p.
func checkReplaceable(root *os.Root, p string) error {
	info, err := root.Lstat(p)
	switch {
	case err != nil:
		return nil // writing reports the reason, if there is one
	case info.IsDir():
		return errors.New("a directory of that name is in the way: remove it or rename it")
	case info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket|fs.ModeDevice) != 0:
		return errors.New("a pipe, socket or device of that name is in the way: remove it or rename it")
	}
	return nil
}

// copyIn copies a result to the new file `to`, with the permissions of the file that it will replace.
func copyIn(root *os.Root, to string, m upload.Made) error {
	in, err := os.Open(m.Local)
	if err != nil {
		return err
	}
	defer in.Close()
	mode := fs.FileMode(0o666)
	if m.Executable {
		mode = 0o777
	}
	oldPath := filepath.Join(root.Name(), m.Path)
	old, err := os.Stat(oldPath) // a link has the permissions of its target, wherever that is
	replaces := err == nil && old.Mode().IsRegular()
	if replaces {
		mode = inheritedMode(old.Mode(), m.Executable) & 0o700 // until the file has the right group
	}
	out, err := root.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	if replaces {
		inheritPermissions(out, oldPath, old, m.Executable)
	}
	return errors.Join(err, out.Close())
}
