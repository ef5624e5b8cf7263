package pipeline

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/seal"
	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
)

const (
	// maxLogBytes limits how much of a command's output is shown. maxShiftLogBytes is the limit for all actions of
	// a shift together. The farm has the whole log.
	maxLogBytes      = 1 << 20
	maxShiftLogBytes = 64 << 20
	// maxEndBytes is the size of the tail that is also shown if a failed command's log exceeds the limit.
	maxEndBytes = 64 << 10
	// logTimeout is how long to wait for more of the log once a build has ended.
	logTimeout = 3 * time.Second
)

// logs reads the output of an order's commands.
type logs struct {
	farm    Farm
	key     *seal.PrivateKey
	streams *semaphore.Weighted // limits the streams that read the logs of finished builds
	log     *slog.Logger
}

// follow implements Pipeline.ReadLog.
func (l *logs) follow(ctx context.Context, id build.ID, take func(text []byte, anew bool) error) error {
	var assignment []byte
	for chunk, err := range l.farm.ReadLog(ctx, id, true) {
		if err != nil {
			return err
		}
		if len(chunk.Lease) != len(id) {
			return status.Errorf(codes.Internal, "a log chunk's assignment id has %d bytes, want 32", len(chunk.Lease))
		}
		plain, err := seal.OpenLog(l.key, id, build.ID(chunk.Lease), chunk.Offset, chunk.Data)
		if err != nil {
			return status.Errorf(codes.Internal, "decrypting the build's log: %v", err)
		}
		anew := assignment != nil && !bytes.Equal(assignment, chunk.Lease)
		assignment = chunk.Lease
		if err := take(plain, anew); err != nil {
			return err
		}
	}
	return nil
}

// printed holds the beginning and the end of a command's output. The end matters because the
// worker appends a note on how the command ended.
type printed struct {
	begin, end []byte
	left       int // bytes dropped between begin and end
	maximum    int // the size limit of begin
}

func (p *printed) add(more []byte) {
	room := min(p.maximum-len(p.begin), len(more))
	p.begin = append(p.begin, more[:room]...)
	p.end = append(p.end, more[room:]...)
	if over := len(p.end) - 2*maxEndBytes; over > 0 {
		out := len(p.end) - maxEndBytes
		p.end, p.left = bytes.Clone(p.end[out:]), p.left+out
	}
}

func (p *printed) bytes() []byte {
	if p.left == 0 {
		return append(p.begin, p.end...)
	}
	return fmt.Appendf(p.begin, "\ngavel: %d bytes are left out here; to see the whole output, run gavel logs\n%s", p.left, p.end)
}

// errEnough is returned to stop reading a log when the size limit is reached.
var errEnough = errors.New("enough")

// read returns the first `maximum` bytes of a command's output. If `all` is true, it appends the tail of a longer output. `cut`
// is true if part of the log could not be read in time.
func (l *logs) read(ctx context.Context, id build.ID, all bool, maximum int) (text []byte, cut bool) {
	if l.streams.Acquire(ctx, 1) != nil {
		return nil, true
	}
	defer l.streams.Release(1)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	timeout := time.AfterFunc(logTimeout, cancel)
	defer timeout.Stop()
	p := printed{maximum: maximum}
	take := func(more []byte, anew bool) error {
		timeout.Reset(logTimeout)
		if anew {
			p = printed{maximum: maximum} // the worker died, and another worker restarted the command
		}
		p.add(more)
		if !all && len(p.end) > 0 {
			p.end = nil
			return errEnough
		}
		return nil
	}
	err := l.follow(ctx, id, take)
	for status.Code(err) == codes.ResourceExhausted && retry.Pause(ctx, logTimeout/10) { // the account has too many open streams, so retry
		err = l.follow(ctx, id, take)
	}
	if cut = err != nil && !errors.Is(err, errEnough); cut {
		l.log.Warn("part of a build's log could not be read", "build", fmt.Sprintf("%x", id), "why", err)
	}
	return p.bytes(), cut
}

// addLog sets an answer's stdout to the command's log. If outputs are missing, it also parses the log to learn whether
// the worker refused an output file, and then sets the exit code to 1. The log is the only source for this under
// version 8 of the farm's rules, which has no side outputs.
func (a *Answer) addLog() error {
	a.Result.StdoutRaw = a.log
	if a.Manifest.Status != build.StatusMissingOutput {
		return nil
	}
	if a.cut {
		return status.Errorf(codes.Unavailable, "%s lacks some outputs, and the log that would explain why has not arrived", a.source())
	}
	refused, rest := whyMissing(a.log)
	if refused {
		a.Result.ExitCode = 1
	}
	if len(a.Manifest.Outputs) > 0 {
		a.Result.StdoutRaw = rest
	}
	return nil
}

// The worker reports missing outputs with these lines at the end of a log.
var (
	fromWorker = []byte("gavel: ")
	notMade    = []byte("gavel: the output ")
	notTaken   = [][]byte{[]byte("gavel: \""), []byte("gavel: the outputs cannot be stored")}
	untouched  = []byte("lay in DIR already")
)

// whyMissing parses a log to find out why declared outputs are missing. `refused` is true if the command made an output that the
// farm does not accept, such as a link that points outside the build. The action must then fail. An output that the command never
// made is left for the client to judge, because it may be optional. `rest` is the log without the lines about such outputs.
func whyMissing(log []byte) (refused bool, rest []byte) {
	var notes [][]byte // the worker's notes to keep, in reverse order
	for len(log) > 0 {
		start := bytes.LastIndexByte(log[:len(log)-1], '\n') + 1
		at := bytes.Index(log[start:], fromWorker)
		if at < 0 {
			break
		}
		note := log[start+at:]
		for _, begin := range notTaken {
			refused = refused || bytes.HasPrefix(note, begin) && !bytes.Contains(note, untouched)
		}
		if !bytes.HasPrefix(note, notMade) {
			notes = append(notes, note)
		}
		log = log[:start+at]
		if at > 0 {
			break // the note follows the command's own output on this line, so there are no earlier notes
		}
	}
	slices.Reverse(notes)
	return refused, bytes.Join(append([][]byte{log}, notes...), nil)
}
