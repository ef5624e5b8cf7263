package pid1

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// These constants describe the frames that multiplex stdout and stderr, because a container has only one stream for its
// command. If Order.Apart is set, PID 1 reads both from pipes and writes frames. A frame is one byte that is 0 for
// stdout and 1 for stderr, a two-byte big-endian length, and the data.
const (
	frameHead  = 3
	frameBytes = 32 << 10
)

// relay forwards the command's stdout and stderr as frames on one stream.
type relay struct {
	theirs [2]uintptr
	ends   [3]unix.PollFd // of the two streams, and of the pipe that says that the command is dead
	stop   int
	done   chan error
}

// startRelay creates the pipes for the command's stdout and stderr, and starts forwarding them. PID 1 keeps the write
// ends open, so the pipes never reach EOF.
func startRelay() (*relay, error) {
	r := &relay{done: make(chan error, 1)}
	for i := range r.ends {
		var fds [2]int
		if err := unix.Pipe2(fds[:], unix.O_CLOEXEC); err != nil {
			return nil, fmt.Errorf("creating a pipe for the command: %w", err)
		}
		r.ends[i] = unix.PollFd{Fd: int32(fds[0]), Events: unix.POLLIN}
		r.stop = fds[1]
		if i < len(r.theirs) {
			r.theirs[i] = uintptr(fds[1])
		}
	}
	go func() { r.done <- r.pass() }()
	return r, nil
}

func (r *relay) pass() error {
	frame := make([]byte, frameHead+frameBytes)
	for dead := false; ; {
		if _, err := unix.Poll(r.ends[:], -1); err == unix.EINTR {
			continue
		} else if err != nil {
			return err
		}
		// The last look at the streams must begin after the command's death.
		if dead && r.ends[0].Revents|r.ends[1].Revents == 0 {
			return nil
		}
		dead = r.ends[2].Revents != 0
		for i, end := range r.ends[:2] {
			if end.Revents == 0 {
				continue
			}
			n, err := unix.Read(int(end.Fd), frame[frameHead:])
			if err == nil {
				frame[0] = byte(i)
				binary.BigEndian.PutUint16(frame[1:], uint16(n))
				_, err = os.Stdout.Write(frame[:frameHead+n])
			}
			if err != nil && err != unix.EINTR {
				return err
			}
		}
	}
}

// finish kills the processes that the command left running, and returns when all their output has been forwarded.
func (r *relay) finish() error {
	_ = unix.Kill(-1, unix.SIGKILL) // ESRCH means that nothing is left
	for {
		if _, err := unix.Wait4(-1, nil, unix.WALL, nil); err != nil && err != unix.EINTR {
			break
		}
	}
	unix.Close(r.stop)
	if err := <-r.done; err != nil {
		return fmt.Errorf("forwarding the command's output: %w", err)
	}
	return nil
}

// Frames splits PID 1's framed standard output into the command's stdout and stderr, and writes each to its writer.
type Frames struct {
	To [2]io.Writer // for standard output and standard error

	head []byte // what has come of the current frame's head
	left int    // bytes of its content that are still to come
}

// Write decodes frames. p may begin or end in the middle of a frame.
func (f *Frames) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		if len(f.head) < frameHead {
			if f.head, rest = append(f.head, rest[0]), rest[1:]; len(f.head) < frameHead {
				continue
			}
			f.left = int(binary.BigEndian.Uint16(f.head[1:]))
		}
		if int(f.head[0]) >= len(f.To) {
			return 0, fmt.Errorf("the container's first process sent a frame for unknown stream %d", f.head[0])
		}
		n := min(f.left, len(rest))
		if _, err := f.To[f.head[0]].Write(rest[:n]); err != nil {
			return 0, err
		}
		if rest, f.left = rest[n:], f.left-n; f.left == 0 {
			f.head = f.head[:0]
		}
	}
	return len(p), nil
}
