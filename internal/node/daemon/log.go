package daemon

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"gavel/internal/base/userinput"
)

// Stderr is the path of a log that goes to standard error, where journald and container
// engines take it from.
const Stderr = "-"

// LogFormats and LogLevels are the valid values of Log.Format and Log.Level. The defaults are "text" and "info".
var (
	LogFormats = []string{"text", "json"}
	LogLevels  = []string{"debug", "info", "warn", "error"}
)

// Log configures the destination, format, level and size limit of a node's log.
type Log struct {
	Path   string // a file, or Stderr
	Format string // of LogFormats
	Level  string // of LogLevels: less important lines are left out
	Limit  int64  // bytes of the file, which is then renamed to Path.1
}

// Validate checks that Format and Level are empty or known names. Its errors name the configuration keys, which are the
// same for coordinators and workers.
func (l Log) Validate() error {
	for _, f := range []struct {
		key, value string
		known      []string
	}{{"log_format", l.Format, LogFormats}, {"log_level", l.Level, LogLevels}} {
		if f.value != "" && !slices.Contains(f.known, f.value) {
			return userinput.At(f.key, "is %q, want one of %s%s", f.value, strings.Join(f.known, ", "), userinput.Meant(f.value, f.known))
		}
	}
	return nil
}

// Open opens the log. It reopens the file whenever reopen delivers a value, so that another program can rotate the
// file. Closing the returned io.Closer stops the reopening.
func (l Log) Open(reopen <-chan struct{}) (io.Closer, *slog.Logger, error) {
	if err := l.Validate(); err != nil {
		return nil, nil, err
	}
	f := &logFile{path: l.Path, limit: l.Limit, closed: make(chan struct{})}
	if l.Path == Stderr {
		f.file = os.Stderr
	} else {
		if err := os.MkdirAll(filepath.Dir(l.Path), 0o755); err != nil {
			return nil, nil, fmt.Errorf("creating the log directory: %w", err)
		}
		if err := f.open(); err != nil {
			return nil, nil, err
		}
	}
	o := &slog.HandlerOptions{Level: map[string]slog.Level{"debug": slog.LevelDebug, "warn": slog.LevelWarn, "error": slog.LevelError}[l.Level]}
	var to io.Writer = f
	lines := &prioritised{to: f}
	if l.Path == Stderr && isJournaldStream(os.Stderr) {
		to = lines
	}
	var handler slog.Handler = slog.NewTextHandler(to, o)
	if l.Format == "json" {
		handler = slog.NewJSONHandler(to, o)
	}
	if to == lines {
		handler = journaldHandler{handler, lines}
	}
	log := slog.New(handler)
	if reopen != nil && l.Path != Stderr {
		f.following.Go(func() { f.follow(reopen, log) })
	}
	return f, log, nil
}

// logFile is a log file that is renamed to PATH.1 when it reaches its size limit, so that a node's log cannot fill its
// disk. If a new file cannot be opened, writing continues in the current one.
type logFile struct {
	path      string
	limit     int64
	closed    chan struct{}
	following sync.WaitGroup

	mu   sync.Mutex
	file *os.File
	size int64
}

// open opens the file at path in the place of the present one.
func (l *logFile) open() error {
	f, err := os.OpenFile(l.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return fmt.Errorf("opening the log: %w", err)
	}
	info, err := f.Stat()
	if err != nil {
		return errors.Join(fmt.Errorf("opening the log: %w", err), f.Close())
	}
	if l.file != nil {
		_ = l.file.Close() // all that it got is written
	}
	l.file, l.size = f, info.Size()
	return nil
}

func (l *logFile) follow(reopen <-chan struct{}, log *slog.Logger) {
	for {
		select {
		case <-reopen:
			l.mu.Lock()
			err := l.open()
			l.mu.Unlock()
			if err != nil {
				log.Error("the log goes on in the old file", "why", err)
			} else {
				log.Info("the log file was opened again")
			}
		case <-l.closed:
			return
		}
	}
}

// rotate renames the log file to PATH.1, and reports whether it did. If the path is a symbolic link, its target is
// renamed. Special files such as /dev/null are never renamed, and links below /dev and /proc, such as /dev/stdout, are
// not followed, because other programs use the same names.
func (l *logFile) rotate() bool {
	path := l.path
	if !strings.HasPrefix(path, "/dev/") && !strings.HasPrefix(path, "/proc/") {
		if to, err := filepath.EvalSymlinks(path); err == nil {
			path = to
		}
	}
	info, err := os.Lstat(path)
	return err == nil && info.Mode().IsRegular() && os.Rename(path, path+".1") == nil
}

// Write appends a line.
func (l *logFile) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.path != Stderr && l.size > 0 && l.size+int64(len(p)) > l.limit {
		if l.rotate() {
			_ = l.open() // otherwise the log goes on in the renamed file
		}
		l.size = min(l.size, l.limit/2) // after a failure the next try comes later
	}
	n, err := l.file.Write(p)
	l.size += int64(n)
	return n, err
}

// Close closes the file.
func (l *logFile) Close() error {
	close(l.closed)
	l.following.Wait()
	if l.path == Stderr {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.file.Close()
}
