package protecteddirs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// HideFromGit makes git ignore the directory of a farm or a node, which often lies in a project. The directory holds keys,
// and a worker's cache holds other people's sources. A .gitignore that is there stays.
func HideFromGit(dir string) error {
	name := filepath.Join(dir, ".gitignore")
	if _, err := os.Lstat(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.WriteFile(name, []byte("*\n"), 0o644); err != nil {
		_ = os.Remove(name) // an empty file would stay forever
		return err
	}
	return nil
}
