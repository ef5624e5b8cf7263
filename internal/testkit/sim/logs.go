package sim

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
)

const (
	logChunkBytes = 48 << 10               // as real workers have it
	logGather     = 100 * time.Millisecond // what is printed waits so long for more
	logChunks     = 20                     // sent at once
)

// logFile is the log of a builder. Its chunks lie on the worker's disk until the farm has them.
type logFile struct {
	build, assignment, key build.ID

	mu      sync.Mutex // guards what follows
	chunks  [][]byte
	second  int    // the number that the farm knows the second chunk by; 0 until the farm has the first
	pending []byte // not on the disk yet: a crash loses it
	next    int    // the first chunk that the farm lacks; 0 if that is not known
	closed  bool
}

// openLog returns the log of an assignment. After a crash it goes on where the disk has its end. Only
// builders have one.
func (h *hands) openLog(l *gavelv1.Lease) *logFile {
	if !l.Builder || len(l.LogKey) != 32 {
		return nil
	}
	assignment := build.ID(l.Lease)
	h.mu.Lock()
	defer h.mu.Unlock()
	f := h.logs[assignment]
	if f == nil {
		f = &logFile{build: build.ID(l.Build), assignment: assignment, key: build.ID(l.LogKey), chunks: [][]byte{nil}}
		h.logs[assignment] = f
	}
	if l.Started {
		f.write([]byte("\ngavel: the worker restarted, the command begins again\n"))
	}
	return f
}

// crash drops what is not on the disk.
func (f *logFile) crash() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pending, f.next = nil, 0
}

// write adds text. A nil log takes it and forgets it.
func (f *logFile) write(text []byte) {
	if f == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pending = append(f.pending, text...)
	for len(f.pending) >= logChunkBytes {
		f.keep(logChunkBytes)
	}
}

// keep writes the first n pending bytes to the disk; f.mu is held.
func (f *logFile) keep(n int) {
	if n > 0 {
		f.chunks = append(f.chunks, f.pending[:n:n])
		f.pending = f.pending[n:]
	}
}

// end marks the log as complete.
func (f *logFile) end() {
	if f == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.keep(len(f.pending))
	f.chunks, f.closed = append(f.chunks, nil), true
}

// batch returns the chunks that are to be sent now, and the number of the first. Until it is known
// what the farm has, that is the first chunk, which the farm passes over if it has it.
func (f *logFile) batch() (number int, chunks [][]byte, done bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.keep(len(f.pending))
	if f.next == 0 {
		return 0, f.chunks[:1], false
	}
	return f.second + f.next - 1, f.chunks[f.next:min(len(f.chunks), f.next+logChunks)], f.closed && f.next == len(f.chunks)
}

// sent notes how many chunks the farm has after a batch.
func (f *logFile) sent(held int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.second == 0 {
		f.second = max(held, 1)
	}
	f.next = max(held-f.second+1, 1)
}

// sendLogs sends all logs as they grow.
func (h *hands) sendLogs(ctx context.Context) {
	for retry.Pause(ctx, logGather) {
		h.mu.Lock()
		var files []*logFile
		for _, f := range h.logs {
			files = append(files, f)
		}
		h.mu.Unlock()
		for _, f := range files {
			h.once("log", f.assignment[:], func() error { return h.sendLog(ctx, f) })
		}
	}
}

func (h *hands) sendLog(ctx context.Context, f *logFile) error {
	number, chunks, done := f.batch()
	if done {
		h.forget(f)
		return nil
	}
	if len(chunks) == 0 {
		return nil
	}
	sealed := make([][]byte, len(chunks))
	for i, plain := range chunks {
		var err error
		if sealed[i], err = seal.Log(f.key, f.build, f.assignment, uint64(number+i), plain); err != nil {
			return err
		}
	}
	held, err := h.client.AppendLog(ctx, f.build, f.assignment, uint64(number), sealed)
	switch status.Code(err) {
	case codes.OK:
		f.sent(int(held))
	case codes.PermissionDenied, codes.FailedPrecondition, codes.InvalidArgument:
		h.forget(f) // the farm wants no more of it
	default:
		f.mu.Lock()
		f.next = 0
		f.mu.Unlock()
	}
	return err
}

func (h *hands) forget(f *logFile) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.logs, f.assignment)
}
