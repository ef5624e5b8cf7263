// Package newfolder writes a folder whole or not at all. It fills a hidden directory on the folder's file system, and
// then renames it. It replaces no file, and the next call clears up after a process that was killed. It does not flush
// the files to the disk.
package newfolder

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"gavel/internal/base/hostos"
)

// A stage is a directory whose name begins with stagePrefix. It has these entries.
const (
	stagePrefix = ".gavel-incoming-"
	// lockName is the file that the writing process holds locked. It also keeps the stage out of commits.
	lockName = ".gitignore"
	// partName is the folder while it is filled. It is renamed to wholeName before its entries move into an existing folder.
	partName, wholeName = "part", "whole"
)

// Write calls fill with an empty directory, and then gives its content the place `folder`. If Write fails, it leaves
// nothing behind. If a name is taken, the error wraps fs.ErrExist.
//
// An existing folder stays the same directory, because it may be a mount point or a shell's working directory. The stage
// then lies inside it, and the entries move up one by one.
func Write(folder string, fill func(dir string) error) (err error) {
	folder = filepath.Clean(folder)
	home := NearestExisting(folder)
	if err := Tidy(home); err != nil {
		return err
	}
	stage := filepath.Join(home, stagePrefix+rand.Text()[:10])
	if err := os.Mkdir(stage, 0o777); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(stage)) }()
	lock, err := os.Create(filepath.Join(stage, lockName))
	if err != nil {
		return err
	}
	defer lock.Close()
	_ = hostos.TryLock(lock) // on a file system without locks, Tidy cannot get the lock either
	if _, err := lock.WriteString("*\n"); err != nil {
		return err
	}
	part, whole := filepath.Join(stage, partName), filepath.Join(stage, wholeName)
	if err := os.Mkdir(part, 0o777); err != nil {
		return err
	}
	if err := fill(part); err != nil {
		return err
	}
	if home != folder {
		if err := os.MkdirAll(filepath.Dir(folder), 0o777); err != nil {
			return err
		}
		return os.Rename(part, folder)
	}
	if err := os.Rename(part, whole); err != nil {
		return err
	}
	return moveEntries(whole, folder)
}

// NearestExisting returns path if something is there, and otherwise the nearest of its parents that exists. Write puts its stage there.
func NearestExisting(path string) string {
	for path = filepath.Clean(path); path != filepath.Dir(path); path = filepath.Dir(path) {
		if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return path
}

// Tidy clears up the stages that killed processes have left in dir. It removes a stage that was still being filled, and
// finishes the move of a whole one. Call it before you check that a folder is empty.
func Tidy(dir string) error {
	entries, _ := os.ReadDir(dir) // the caller's own use of dir reports why it cannot be read
	for _, e := range entries {
		stage := filepath.Join(dir, e.Name())
		if !e.IsDir() || !strings.HasPrefix(e.Name(), stagePrefix) || !abandoned(stage) {
			continue
		}
		err := moveEntries(filepath.Join(stage, wholeName), dir)
		if err == nil || errors.Is(err, fs.ErrNotExist) {
			err = os.RemoveAll(stage)
		}
		if err != nil {
			return fmt.Errorf("an interrupted command has left %s: %w. Remove that directory", stage, err)
		}
	}
	return nil
}

// abandoned reports whether the process that made a stage has ended. It is false for the stage of another user.
func abandoned(stage string) bool {
	lock, err := os.OpenFile(filepath.Join(stage, lockName), os.O_RDWR|os.O_CREATE, 0o666)
	if err != nil {
		return false
	}
	defer lock.Close()
	return hostos.TryLock(lock) == nil
}

// moveEntries moves all entries of one directory into another. After a failure it moves them back.
func moveEntries(from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for i, e := range entries {
		err := moveNew(filepath.Join(from, e.Name()), filepath.Join(to, e.Name()))
		if err == nil {
			continue
		}
		for _, moved := range entries[:i] {
			err = errors.Join(err, os.Rename(filepath.Join(to, moved.Name()), filepath.Join(from, moved.Name())))
		}
		return err
	}
	return nil
}

func moveNew(from, to string) error {
	if _, err := os.Lstat(to); err == nil {
		return &fs.PathError{Op: "create", Path: to, Err: fs.ErrExist}
	}
	return os.Rename(from, to)
}
