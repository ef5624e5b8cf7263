package native

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"gavel/sandbox"
)

// logTimeout is how long a pipe may stay open after all processes of the sandbox are dead. It only stays open if a
// descriptor got out of the sandbox.
const logTimeout = time.Second

// pipeBytes is the most that a pipe holds, on machines with the largest pages. No command can enlarge one.
const pipeBytes = 1 << 20

// logs reads a command's output, from one pipe or from separate pipes for stdout and stderr.
type logs struct {
	pipes   []*os.File
	reading sync.WaitGroup
}

// open makes the pipes of s and starts to read them. It returns the command's ends, which the caller closes, also after
// an error. They belong to owner, unless that is negative.
func (l *logs) open(s sandbox.Spec, log *sandbox.CappedLog, owner int) (theirs []int, err error) {
	writers := []io.Writer{log}
	if s.Apart() {
		stdout, stderr := s.Streams(log)
		writers = []io.Writer{stdout, stderr}
	}
	for _, w := range writers {
		read, write, err := logPipe()
		if err != nil {
			return theirs, fmt.Errorf("creating the log pipe: %w", err)
		}
		l.pipes, theirs = append(l.pipes, read), append(theirs, write)
		l.reading.Go(func() { copyLog(w, read) })
		if owner >= 0 { // otherwise the command could not open /dev/stdout
			if err := unix.Fchown(write, owner, owner); err != nil {
				return theirs, fmt.Errorf("giving the log pipe to the command: %w", err)
			}
		}
	}
	return theirs, nil
}

// logPipe makes a pipe for the log. Only this process's end has deadlines. The command's
// end must block when the log is read more slowly than it is written.
func logPipe() (*os.File, int, error) {
	var fds [2]int
	if err := unix.Pipe2(fds[:], unix.O_CLOEXEC); err != nil {
		return nil, -1, err
	}
	if err := unix.SetNonblock(fds[0], true); err != nil {
		closeAll(fds[:])
		return nil, -1, err
	}
	return os.NewFile(uintptr(fds[0]), "log"), fds[1], nil
}

// copyLog copies a pipe to `to`, whose Write must never fail. It returns when the last writer closes the pipe, or at
// the read deadline that is set after the sandbox has died.
func copyLog(to io.Writer, pipe *os.File) {
	buffer := logBuffers.Get().(*[32 << 10]byte)
	defer logBuffers.Put(buffer)
	_, err := io.CopyBuffer(to, struct{ io.Reader }{pipe}, buffer[:]) // the file's own WriteTo would take a new buffer
	raw, rawErr := pipe.SyscallConn()
	if !errors.Is(err, os.ErrDeadlineExceeded) || rawErr != nil {
		return
	}
	// A slow writer or a busy machine may have used up the time, while the end of the stream still lies in the pipe.
	_ = raw.Control(func(fd uintptr) { // it fails only for a closed pipe
		for left := pipeBytes; left > 0; {
			n, _ := unix.Read(int(fd), buffer[:])
			if n <= 0 {
				return
			}
			_, _ = to.Write(buffer[:n])
			left -= n
		}
	})
}

// logBuffers is a pool of copy buffers. Allocating one for each command would be wasteful, because most commands print
// little or nothing.
var logBuffers = sync.Pool{New: func() any { return new([32 << 10]byte) }}

// finish reads the rest of what a dead sandbox printed.
func (l *logs) finish() {
	for _, p := range l.pipes {
		_ = p.SetReadDeadline(time.Now().Add(logTimeout)) // this never fails for a pipe
	}
	l.reading.Wait()
}

func (l *logs) close() {
	l.finish()
	for _, p := range l.pipes {
		p.Close()
	}
}
