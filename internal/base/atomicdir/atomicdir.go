// Package atomicdir writes a folder whole or not at all. It fills a hidden directory on the folder's file system, and
// then renames it. The next call deletes what a killed process has left, and never uses it. The package does not flush
// the files to the disk. It also makes the temporary directories that an interrupted client removes.
package atomicdir

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"gavel/internal/base/hostos"
)

// A stage is a directory whose name begins with stagePrefix. It has these entries.
const (
	stagePrefix = ".gavel-incoming-"
	// lockName is the file that the writing process holds locked. It also keeps the stage out of commits.
	lockName = ".gitignore"
	// partName is the folder while it is filled, and oldName is the folder that it replaces.
	partName, oldName = "part", "old"
)

// lockTimeout is how long a process may take to lock the stage that it has made.
const lockTimeout = time.Minute

// Write calls fill with an empty directory, and then gives its content the place `folder`. If Write fails, it leaves
// nothing behind. It replaces no file: if a name is taken, the error wraps fs.ErrExist.
//
// An existing folder stays the same directory, because it may be a mount point or a shell's working directory. The stage
// then lies inside it, and the entries move up one by one. A kill between two of these renames leaves some entries.
func Write(folder string, fill func(dir string) error) error {
	folder = filepath.Clean(folder)
	home := NearestExisting(folder)
	return withStage(home, fill, func(part string) error {
		if home == folder {
			return moveEntries(part, folder)
		}
		if err := os.MkdirAll(filepath.Dir(folder), 0o777); err != nil {
			return err
		}
		return os.Rename(part, folder)
	})
}

// Replace is like Write, but it deletes an existing folder once the new one is whole. If it fails, the old folder stays.
func Replace(folder string, fill func(dir string) error) error {
	folder = filepath.Clean(folder)
	if NearestExisting(folder) != folder {
		return Write(folder, fill)
	}
	return withStage(filepath.Dir(folder), fill, func(part string) error {
		old := filepath.Join(filepath.Dir(part), oldName)
		if err := os.Rename(folder, old); err != nil {
			return err
		}
		if err := os.Rename(part, folder); err != nil {
			return errors.Join(err, os.Rename(old, folder))
		}
		return nil
	})
}

// withStage makes a stage in home, calls fill and then move with its directory partName, and deletes the stage.
func withStage(home string, fill, move func(part string) error) (err error) {
	Tidy(home)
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
	part := filepath.Join(stage, partName)
	if err := os.Mkdir(part, 0o777); err != nil {
		return err
	}
	if err := fill(part); err != nil {
		return err
	}
	return move(part)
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

// Tidy deletes the stages that killed processes have left in dir. Call it before you check that a folder is empty. A
// stage may also come from a commit, so Tidy follows no link in it.
func Tidy(dir string) {
	entries, _ := os.ReadDir(dir) // the caller's own use of dir reports why it cannot be read
	for _, e := range entries {
		stage := filepath.Join(dir, e.Name())
		if e.IsDir() && strings.HasPrefix(e.Name(), stagePrefix) && abandoned(stage) {
			_ = os.RemoveAll(stage) // a stage that stays, such as another user's, counts like any other file
		}
	}
}

// abandoned reports whether no process uses a stage.
func abandoned(stage string) bool {
	entries, err := os.ReadDir(stage)
	if err != nil {
		return false
	}
	if !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != lockName }) { // its process may be about to lock it
		info, err := os.Lstat(stage)
		return err == nil && time.Since(info.ModTime()) > lockTimeout
	}
	if !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == lockName && e.Type().IsRegular() }) {
		return true
	}
	lock, err := os.OpenFile(filepath.Join(stage, lockName), os.O_RDWR, 0)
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
