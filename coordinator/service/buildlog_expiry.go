package service

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"gavel/internal/base/uptimehistory"
)

// expiryPage is how many names are listed at once.
const expiryPage = 1024

// RemoveBefore removes the logs that were last written before a time, and returns the number removed.
func (l *Logs) RemoveBefore(ctx context.Context, before time.Time) (logs int, err error) {
	dir, err := os.Open(l.dir)
	if err != nil {
		return 0, fmt.Errorf("removing old logs: %w", err)
	}
	defer dir.Close()
	for err == nil {
		var builds []string
		builds, err = dir.Readdirnames(expiryPage)
		for _, name := range builds {
			n, failed := l.expire(filepath.Join(l.dir, name), before)
			logs += n
			if failed != nil && !errors.Is(failed, fs.ErrNotExist) {
				return logs, fmt.Errorf("removing old logs: %w", failed)
			}
		}
		if err == nil {
			err = ctx.Err()
		}
	}
	if err == io.EOF {
		err = nil
	}
	return logs, err
}

// expire removes the log at path if it was last written before the given time. If path is a directory,
// expire removes the old logs inside, and then removes the directory if no log remains.
func (l *Logs) expire(path string, before time.Time) (logs int, err error) {
	info, err := os.Lstat(path)
	if err == nil && !info.IsDir() && uptimehistory.Ahead(info.ModTime()) { // a wrong clock has written it
		return 0, os.Chtimes(path, time.Time{}, time.Now())
	}
	if err != nil || !info.IsDir() && !info.ModTime().Before(before) {
		return 0, err
	}
	if !info.IsDir() {
		if err := os.Remove(path); err != nil {
			return 0, err
		}
		l.ends.Remove(path)
		return 1, nil
	}
	files, err := os.ReadDir(path)
	if err != nil {
		return 0, err
	}
	for _, f := range files {
		n, err := l.expire(filepath.Join(path, f.Name()), before)
		logs += n
		if err != nil {
			return logs, err
		}
	}
	if logs > 0 && logs == len(files) {
		_ = os.Remove(path) // this fails if a new log was started in the directory
	}
	return logs, nil
}
