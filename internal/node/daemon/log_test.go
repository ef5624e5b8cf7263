package daemon

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func openLog(t *testing.T, l Log, reopen <-chan struct{}) (log *slog.Logger, end func()) {
	t.Helper()
	file, log, err := l.Open(reopen)
	if err != nil {
		t.Fatal(err)
	}
	return log, func() {
		if err := file.Close(); err != nil {
			t.Error(err)
		}
	}
}

func TestLogFileIsSetAside(t *testing.T) {
	path := filepath.Join(t.TempDir(), "sub", "node.log")
	log, end := openLog(t, Log{Path: path, Limit: 300}, nil)
	for range 20 {
		log.Info("an event of some length, to fill the file")
	}
	end()
	for _, p := range []string{path, path + ".1"} {
		if info, err := os.Stat(p); err != nil || info.Size() == 0 || info.Size() > 300 {
			t.Errorf("%s: %v, %v", p, info, err)
		}
	}
}

// Only files are set aside. A node that may rename anything leaves devices and pipes where they are.
func TestOnlyFilesAreSetAside(t *testing.T) {
	dir := t.TempDir()
	pipe, file, toPipe, toFile := filepath.Join(dir, "pipe"), filepath.Join(dir, "file"), filepath.Join(dir, "to-pipe"), filepath.Join(dir, "to-file")
	check(t, unix.Mkfifo(pipe, 0o600))
	check(t, os.Symlink(pipe, toPipe))
	check(t, os.Symlink(file, toFile))
	reader, err := os.OpenFile(pipe, os.O_RDWR, 0)
	check(t, err)
	defer reader.Close()
	for _, path := range []string{pipe, toPipe, toFile} {
		log, end := openLog(t, Log{Path: path, Limit: 300}, nil)
		for range 20 {
			log.Info("an event of some length, to fill the file")
		}
		end()
	}
	var names []string
	there, err := os.ReadDir(dir)
	check(t, err)
	for _, e := range there {
		names = append(names, e.Name())
	}
	if want := []string{"file", "file.1", "pipe", "to-file", "to-pipe"}; !slices.Equal(names, want) {
		t.Errorf("%q, want %q", names, want)
	}
}

// A log that was moved away goes on in a new file once the node is asked to open it again.
// If there can be no new file, the old one has the reason.
func TestReopen(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "logs")
	path, moved := filepath.Join(dir, "log"), filepath.Join(t.TempDir(), "moved")
	reopen := make(chan struct{})
	log, end := openLog(t, Log{Path: path, Limit: 1 << 20}, reopen)
	log.Info("first")
	check(t, os.Rename(path, moved))
	log.Info("second")
	reopen <- struct{}{}
	reopen <- struct{}{} // taken once the one before is done
	log.Info("third")
	check(t, os.Rename(dir, dir+"-gone"))
	reopen <- struct{}{}
	reopen <- struct{}{}
	log.Info("fourth")
	end()
	for file, want := range map[string][]string{moved: {"first", "second"}, filepath.Join(dir+"-gone", "log"): {"opened again", "third", "goes on in the old file", "fourth"}} {
		text, err := os.ReadFile(file)
		check(t, err)
		for _, w := range want {
			if !strings.Contains(string(text), w) {
				t.Errorf("%s has no line %q:\n%s", file, w, text)
			}
		}
	}
}

func TestFormatAndLevel(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	log, end := openLog(t, Log{Path: path, Limit: 1 << 20, Format: "json", Level: "warn"}, nil)
	log.Info("not this one")
	log.Warn("this one", "build", "5f2c")
	end()
	text, err := os.ReadFile(path)
	check(t, err)
	var line struct{ Time, Level, Msg, Build string }
	if err := json.Unmarshal(text, &line); err != nil || line.Level != "WARN" || line.Msg != "this one" || line.Build != "5f2c" || line.Time == "" {
		t.Errorf("%v: %s", err, text)
	}
	for key, l := range map[string]Log{"log_format": {Format: "xml"}, "log_level": {Level: "loud"}} {
		if err := l.Validate(); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%+v: %v", l, err)
		}
	}
}

// journald learns how important a line is, also from loggers that were made of the first.
func TestJournald(t *testing.T) {
	var text strings.Builder
	lines := &prioritised{to: &text}
	log := slog.New(journaldHandler{slog.NewTextHandler(lines, &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}}), lines})
	log.Error("a")
	log.With("node", "b").Warn("b")
	log.WithGroup("c").Info("c", "d", 1)
	log.Debug("d")
	if want := "<3>level=ERROR msg=a\n<4>level=WARN msg=b node=b\n<6>level=INFO msg=c c.d=1\n<7>level=DEBUG msg=d\n"; text.String() != want {
		t.Errorf("got %q, want %q", &text, want)
	}
	pipe, end, err := os.Pipe()
	check(t, err)
	defer pipe.Close()
	defer end.Close()
	t.Setenv("JOURNAL_STREAM", "8:1")
	if isJournaldStream(end) {
		t.Error("another file than journald's is taken for it")
	}
	var is unix.Stat_t
	check(t, unix.Fstat(int(end.Fd()), &is))
	t.Setenv("JOURNAL_STREAM", fmt.Sprint(is.Dev, ":", is.Ino))
	if !isJournaldStream(end) {
		t.Error("journald is not recognised")
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
