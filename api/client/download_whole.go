package client

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// fillEmpty gives the new or empty directory dir all that write puts into a stage, or nothing. The stage lies inside
// dir, because dir may be a mount point or the working directory. A crash leaves the stage, but no part of an output
// under its own name.
func fillEmpty(dir string, write func(stage string) error) (err error) {
	made := missingDirs(dir)
	defer func() {
		for i := 0; err != nil && i < len(made); i++ {
			_ = os.Remove(made[i]) // it stays if another process has put a file there
		}
	}()
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return fmt.Errorf("downloading: %w", err)
	}
	stage, err := os.MkdirTemp(dir, ".gavel-")
	if err != nil {
		return fmt.Errorf("downloading: %w", err)
	}
	defer os.RemoveAll(stage)
	if err := write(stage); err != nil {
		return err
	}
	return moveAll(stage, dir)
}

// missingDirs returns those of dir and its parents that do not exist, the deepest first.
func missingDirs(dir string) (missing []string) {
	for dir = filepath.Clean(dir); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Lstat(dir); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		missing = append(missing, dir)
	}
	return missing
}

// moveAll moves all entries of one directory into another, or none. It replaces nothing.
func moveAll(from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for i, e := range entries {
		name := filepath.Join(to, e.Name())
		if _, err = os.Lstat(name); err == nil {
			err = fmt.Errorf("%s was created during the download, and is kept: nothing was written. Choose another directory with -o", name)
		} else {
			err = os.Rename(filepath.Join(from, e.Name()), name)
		}
		if err != nil {
			for _, moved := range entries[:i] {
				err = errors.Join(err, os.RemoveAll(filepath.Join(to, moved.Name())))
			}
			return err
		}
	}
	return nil
}
