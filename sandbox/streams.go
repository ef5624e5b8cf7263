package sandbox

import (
	"io"
	"strings"
)

// Apart returns whether the command's two streams are kept apart. The log then has them in the order in which they
// were read, which may differ from the order in which they were written.
func (s *Spec) Apart() bool { return s.Stdout != nil }

// Streams returns the writers for the two streams of a command that keeps them apart. Both also write to log, and
// neither fails.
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

// LaunchDetail returns a line of LaunchFailure as a Result's Detail.
func LaunchDetail(logLine string) string {
	return strings.TrimSuffix(strings.TrimPrefix(logLine, "gavel: "), "\n")
}
