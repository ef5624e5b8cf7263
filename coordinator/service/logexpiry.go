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
)

// expiryPage is how many builds' directories are listed at once.
const expiryPage = 1024

// Expire removes the logs that were last written more than Retain before now, and returns how many.
func (l *Logs) Expire(ctx context.Context, now time.Time) (logs int, err error) {
	if l.Retain == 0 {
		return 0, nil
	}
	dir, err := os.Open(l.dir)
	if err != nil {
		return 0, fmt.Errorf("removing old logs: %w", err)
	}
	defer dir.Close()
	for err == nil {
		var builds []string
		builds, err = dir.Readdirnames(expiryPage)
		for _, name := range builds {
			n, failed := l.expire(filepath.Join(l.dir, name), now.Add(-l.Retain))
			if logs += n; failed != nil && !errors.Is(failed, fs.ErrNotExist) {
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

// expire removes the logs of one build that were last written before a time, and their directory with the last.
func (l *Logs) expire(dir string, before time.Time) (logs int, err error) {
	if info, err := os.Lstat(dir); err != nil || !info.IsDir() {
		return 0, err
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return 0, err
	}
	for _, f := range files {
		if info, err := f.Info(); err != nil || !info.ModTime().Before(before) {
			continue
		}
		path := filepath.Join(dir, f.Name())
		if err := os.Remove(path); err != nil {
			return logs, err
		}
		l.ends.Remove(path)
		logs++
	}
	if logs > 0 && logs == len(files) {
		_ = os.Remove(dir) // it fails if a new log has begun in it
	}
	return logs, nil
}
