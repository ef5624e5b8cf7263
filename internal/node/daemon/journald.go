package daemon

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// journaldHandler is a slog.Handler that prefixes each line with its priority in angle brackets, as journald expects
// (sd-daemon(3)). With the prefix, journalctl -p finds warnings and errors.
type journaldHandler struct {
	slog.Handler
	to *prioritised
}

// prioritised writes a priority before each line.
type prioritised struct {
	mu       sync.Mutex
	to       io.Writer
	priority int // of the line that comes next; by mu
}

// Write implements io.Writer. The caller holds mu.
func (p *prioritised) Write(line []byte) (int, error) {
	n, err := p.to.Write(append(fmt.Appendf(nil, "<%d>", p.priority), line...))
	return min(n, len(line)), err
}

// Handle implements slog.Handler.
func (h journaldHandler) Handle(ctx context.Context, r slog.Record) error {
	h.to.mu.Lock()
	defer h.to.mu.Unlock()
	switch {
	case r.Level >= slog.LevelError:
		h.to.priority = 3
	case r.Level >= slog.LevelWarn:
		h.to.priority = 4
	case r.Level >= slog.LevelInfo:
		h.to.priority = 6
	default:
		h.to.priority = 7
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h journaldHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return journaldHandler{h.Handler.WithAttrs(attrs), h.to}
}

// WithGroup implements slog.Handler.
func (h journaldHandler) WithGroup(name string) slog.Handler {
	return journaldHandler{h.Handler.WithGroup(name), h.to}
}

// isJournaldStream reports whether f is connected to journald. The environment variable JOURNAL_STREAM contains the device
// and inode of journald's socket.
func isJournaldStream(f *os.File) bool {
	var is unix.Stat_t
	return unix.Fstat(int(f.Fd()), &is) == nil && os.Getenv("JOURNAL_STREAM") == fmt.Sprintf("%d:%d", is.Dev, is.Ino)
}
