package coordinator

import (
	"context"
	"fmt"
	"io"
	"log/slog"

	"github.com/hashicorp/go-hclog"
)

// raftLog returns the logger for Raft, whose lines go to the node's own log.
func raftLog(to *slog.Logger) hclog.Logger {
	log := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off, Output: io.Discard})
	log.RegisterSink(raftLines{to})
	return log
}

// levels maps Raft's log levels to slog's.
var levels = map[hclog.Level]slog.Level{hclog.Debug: slog.LevelDebug, hclog.Info: slog.LevelInfo, hclog.Warn: slog.LevelWarn, hclog.Error: slog.LevelError}

// raftLines forwards Raft's log lines to a slog.Logger.
type raftLines struct{ to *slog.Logger }

// Accept implements hclog.SinkAdapter.
func (r raftLines) Accept(_ string, level hclog.Level, message string, args ...any) {
	as, known := levels[level]
	if !known || !r.to.Enabled(context.Background(), as) {
		return
	}
	for i, arg := range args {
		switch arg := arg.(type) {
		case hclog.Format:
			args[i] = fmt.Sprintf(fmt.Sprint(arg[0]), arg[1:]...)
		case fmt.Stringer:
			args[i] = arg.String()
		}
	}
	r.to.Log(context.Background(), as, "raft: "+message, args...)
}
