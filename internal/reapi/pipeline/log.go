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
	"gavel/internal/retry"
	"gavel/raftfsm/build"
)

const (
	// maxLogBytes is the most of a command's output that is shown, and maxShiftLogBytes the same for all actions of
	// a shift together. The whole log is at the farm.
	maxLogBytes      = 1 << 20
	maxShiftLogBytes = 64 << 20
	// maxEndBytes is how much of the end of a longer one is shown if the command did not end well.
	maxEndBytes = 64 << 10
	// logPatience is how long to wait for more of the log once a build has ended.
	logPatience = 3 * time.Second
)

// logs reads what the commands of an order print.
type logs struct {
	farm    Farm
	key     *seal.PrivateKey
	streams *semaphore.Weighted // for the logs of builds that have ended
	log     *slog.Logger
}

// follow is Pipeline.ReadLog.
func (l *logs) follow(ctx context.Context, id build.ID, take func(text []byte, anew bool) error) error {
	var assignment []byte
	for chunk, err := range l.farm.ReadLog(ctx, id, true) {
		if err != nil {
			return err
		}
		if len(chunk.Lease) != len(id) {
			return status.Errorf(codes.Internal, "a chunk names an assignment of %d bytes", len(chunk.Lease))
		}
		plain, err := seal.OpenLog(l.key, id, build.ID(chunk.Lease), chunk.Offset, chunk.Data)
		if err != nil {
			return status.Errorf(codes.Internal, "opening the log: %v", err)
		}
		anew := assignment != nil && !bytes.Equal(assignment, chunk.Lease)
		assignment = chunk.Lease
		if err := take(plain, anew); err != nil {
			return err
		}
	}
	return nil
}

// printed is what a command printed: the beginning, and after what is left out, the end, where the
// worker says what became of the command.
type printed struct {
	begin, end []byte
	left       int // bytes between them
	most       int // of begin
}

// add appends what has come.
func (p *printed) add(more []byte) {
	room := min(p.most-len(p.begin), len(more))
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
	return fmt.Appendf(p.begin, "\ngavel: %d bytes are left out here; gavel logs has all\n%s", p.left, p.end)
}

// errEnough ends the reading of a log that is longer than what is shown.
var errEnough = errors.New("enough")

// read returns what a command printed: the first most bytes and, if all is true, the end too. cut says that it did
// not come in time.
func (l *logs) read(ctx context.Context, id build.ID, all bool, most int) (text []byte, cut bool) {
	if l.streams.Acquire(ctx, 1) != nil {
		return nil, true
	}
	defer l.streams.Release(1)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	patience := time.AfterFunc(logPatience, cancel)
	defer patience.Stop()
	p := printed{most: most}
	take := func(more []byte, anew bool) error {
		patience.Reset(logPatience)
		if anew {
			p = printed{most: most} // its worker died, and another one began again
		}
		if p.add(more); !all && len(p.end) > 0 {
			p.end = nil
			return errEnough
		}
		return nil
	}
	err := l.follow(ctx, id, take)
	for status.Code(err) == codes.ResourceExhausted && retry.Pause(ctx, logPatience/10) { // no stream was free
		err = l.follow(ctx, id, take)
	}
	if cut = err != nil && !errors.Is(err, errEnough); cut {
		l.log.Warn("a log is not complete", "build", fmt.Sprintf("%x", id), "why", err)
	}
	return p.bytes(), cut
}

// addLog gives an answer the log of its command as standard output. Rules 8 and older have no annex, so there only the
// log says whether an output was refused.
func (a *Answer) addLog() error {
	if a.Result.StdoutRaw = a.log; a.Manifest.Status != build.StatusMissingOutput {
		return nil
	}
	if a.cut {
		return status.Errorf(codes.Unavailable, "%s has not all outputs, and its log, which says why, has not come", a.source())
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

// By these lines at the end of a log the worker tells what is missing of a result.
var (
	fromWorker = []byte("gavel: ")
	notMade    = []byte("gavel: the output ")
	notTaken   = [][]byte{[]byte("gavel: \""), []byte("gavel: the outputs cannot be stored")}
	untouched  = []byte("lay in DIR already")
)

// whyMissing reads why a result has not all declared outputs. refused says that the command made
// one that the farm does not take, such as a link out of the build: the action must fail then. An
// output that the command did not make may be one that it need not make, so others say whether
// that matters; rest is the log without what says so.
func whyMissing(log []byte) (refused bool, rest []byte) {
	var notes [][]byte // that stay, the last first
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
			break // the command printed the beginning of this line
		}
	}
	slices.Reverse(notes)
	return refused, bytes.Join(append([][]byte{log}, notes...), nil)
}
