package sandbox

import (
	"io"
	"strings"
)

// Apart reports whether the command's stdout and stderr are kept separate. If so, the log has the text of
// both streams in the order in which the runner read it. The command may have written the text in a different
// order.
func (s *Spec) Apart() bool { return s.Stdout != nil }

// Streams returns the stdout and stderr writers for a command whose streams are kept separate. Both also write to
// log, and neither fails.
func (s *Spec) Streams(log *CappedLog) (stdout, stderr io.Writer) {
	return &stream{log, s.Stdout}, &stream{log, s.Stderr}
}

type stream struct {
	log *CappedLog
	own io.Writer // nil after it failed
}

func (s *stream) Write(p []byte) (int, error) {
	if s.own != nil {
		if _, err := s.own.Write(p); err != nil {
			s.own = nil
		}
	}
	return s.log.Write(p)
}

// LaunchDetail converts a log line from LaunchFailure to a Result's Detail.
func LaunchDetail(logLine string) string {
	return strings.TrimSuffix(strings.TrimPrefix(logLine, "gavel: "), "\n")
}
