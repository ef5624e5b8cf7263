package worker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/internal/base/retry"
	"gavel/sandbox"
)

// logStream sends a build's log to the farm. It collects the text into chunks and keeps
// them on disk until the farm has them. It encrypts each chunk for the requester and sends
// the chunks in order. A write never waits for the farm and never fails, so a slow or
// absent farm neither delays the build nor shortens its log.
type logStream struct {
	*sandbox.CappedLog // limits the total output across an assignment's tries

	spool  *logSpool
	seal   func(sequence uint64, plain []byte) ([]byte, error)
	append func(ctx context.Context, first uint64, chunks [][]byte) (held uint64, err error)
	began  time.Time
	ready  chan struct{} // signals that there is work to do
	ended  chan struct{} // closed when nothing more is sent
	stop   context.CancelFunc

	mu      sync.Mutex
	pending []byte // text that does not fill a chunk yet
	lost    int64  // bytes that could not be written to disk and are not yet reported in the log
	closed  bool   // the log is complete
	refused bool   // the farm accepts no more of this log; the rest is dropped
}

// startLog starts sending a build's log to the farm. The returned stream first sends the chunks that are already in the
// file `spool`, and then all text written to the stream. The argument `kept` is how many bytes of the log the farm
// keeps, or 0 for the default.
func startLog(ctx context.Context, spool *logSpool, kept int64, seal func(uint64, []byte) ([]byte, error),
	send func(context.Context, uint64, [][]byte) (uint64, error)) *logStream {
	ctx, stop := context.WithCancel(ctx)
	l := &logStream{spool: spool, seal: seal, append: send, began: time.Now(), ready: make(chan struct{}, 1), ended: make(chan struct{}), stop: stop}
	maximum, least := int64(logAssignmentBytes), int64(logAssignmentLeastBytes)
	if kept > 0 { // in the proportions of the defaults
		maximum, least = kept+kept/8, kept/16
	}
	l.CappedLog = sandbox.NewEndedLog(logTaker{l}, max(maximum-spool.bytes(), least))
	go l.run(ctx)
	return l
}

// logTaker is the io.Writer that adds text to a logStream. The stream's CappedLog writes to it after applying the size
// limit.
type logTaker struct{ *logStream }

// Write writes full chunks to disk and keeps the rest in memory. It never fails.
func (t logTaker) Write(p []byte) (int, error) {
	l := t.logStream
	l.mu.Lock()
	if !l.refused {
		l.pending = append(l.pending, p...)
		for len(l.pending) >= logChunkBytes {
			l.writeChunk(logChunkBytes)
		}
	}
	l.mu.Unlock()
	l.signal()
	return len(p), nil
}

// writeChunk writes the first n pending bytes to the spool as one chunk. If the disk write fails, a note in the log later
// says how many bytes are missing. The caller holds l.mu.
func (l *logStream) writeChunk(n int) {
	if n == 0 {
		return
	}
	if l.lost > 0 && l.spool.add(fmt.Appendf(nil, "\ngavel: %d bytes of the log are missing here: the worker could not write them to its disk\n", l.lost)) == nil {
		l.lost = 0
	}
	if l.lost > 0 || l.spool.add(l.pending[:n]) != nil {
		l.lost += int64(n)
	}
	l.pending = l.pending[:copy(l.pending, l.pending[n:])]
}

func (l *logStream) signal() { retry.Wake(l.ready) }

// finish marks the end of the log. Sending continues in the background.
func (l *logStream) finish() {
	l.End()
	l.mu.Lock()
	l.writeChunk(len(l.pending))
	if l.lost == 0 && l.spool.add(nil) != nil {
		l.lost++ // without the end mark, readers are told that the log is incomplete
	}
	l.closed = true
	l.mu.Unlock()
	l.signal()
}

// suspend writes the pending text to disk and stops sending, so that the next process can continue the log.
func (l *logStream) suspend() {
	l.End()
	l.mu.Lock()
	l.writeChunk(len(l.pending))
	l.mu.Unlock()
	l.stop()
	<-l.ended
}

// position is the place of a chunk in a spool.
type position struct {
	index uint64 // the chunk's index in the spool
	at    int64
}

func (l *logStream) run(ctx context.Context) {
	defer close(l.ended)
	defer l.stop()
	next, known := position{at: logHeadBytes}, false // if known is true, the farm holds exactly the chunks before next
	var closedAt time.Time
	backoff := retry.Backoff{First: retryFirst, Most: maxLogRetry}
	for ctx.Err() == nil {
		closed := l.isClosed()
		if closed && closedAt.IsZero() {
			closedAt = time.Now()
		}
		batch, after, err := l.read(next, known)
		if err == nil && len(batch) == 0 {
			if closed {
				l.drop()
				return
			}
			l.gather(ctx, next.at)
			continue
		}
		if err == nil {
			next, known, err = l.sendChunks(ctx, next, after, known, batch)
		}
		switch {
		case err == nil:
			backoff.Reset()
		case closedForGood(err), closed && time.Since(closedAt) > logTimeout:
			l.drop()
			return
		default:
			backoff.Pause(ctx)
		}
	}
	_ = l.spool.close() // everything is already written to the file
}

func (l *logStream) isClosed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.closed
}

// gather batches log lines. It waits until there is something to send. It then waits briefly for more lines,
// so that a build that prints constantly needs few chunks. The wait grows with the log's age. The end of the
// log is sent at once. `sent` is the spool offset up to which all chunks are sent.
func (l *logStream) gather(ctx context.Context, sent int64) {
	select {
	case <-l.ready:
	case <-ctx.Done():
		return
	}
	t := time.NewTimer(logGather + time.Since(l.began)/logGatherShare)
	defer t.Stop()
	for waits := true; waits && !l.isClosed() && l.spool.bytes() == sent; {
		select {
		case <-l.ready: // more text or the end has arrived
		case <-t.C:
			waits = false
		case <-ctx.Done():
			return
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writeChunk(len(l.pending))
}

// read returns the next chunks of the log file, unencrypted, and the position after them. The argument `known` says
// whether the worker knows how many chunks the farm has. If it is false, read returns only the file's first chunk,
// whose sending finds that out.
func (l *logStream) read(from position, known bool) (batch [][]byte, after position, err error) {
	maximum := logChunksAtOnce
	if !known {
		from, maximum = position{at: logHeadBytes}, 1
	}
	for end := l.spool.bytes(); from.at < end && len(batch) < maximum; from.index++ {
		chunk, err := l.spool.chunk(from.at)
		if err != nil {
			return nil, from, fmt.Errorf("%w: %w", errSpoolBroken, err)
		}
		batch = append(batch, chunk)
		from.at += 4 + int64(len(chunk))
	}
	return batch, from, nil
}

// sendChunks encrypts a batch of log chunks and tries once to send it. The farm ignores chunks that it already has, and
// answers with the number of chunks that it stores.
//
// The argument `known` says whether the worker knows that number. If not, the batch holds only the log's empty first
// chunk, which is sent to learn the number. sendChunks returns the position from which to continue, and the new value
// for `known`.
func (l *logStream) sendChunks(ctx context.Context, next, after position, known bool, batch [][]byte) (position, bool, error) {
	first := uint64(0)
	if known {
		first = l.spool.head.Second + next.index - 1
	}
	sealed := make([][]byte, len(batch))
	for i, b := range batch {
		var err error
		if sealed[i], err = l.seal(first+uint64(i), b); err != nil {
			return next, known, err
		}
	}
	held, err := l.append(ctx, first, sealed)
	switch {
	case status.Code(err) == codes.OutOfRange:
		return next, false, err
	case err != nil:
		return next, known, err
	case !known:
		after, err = l.resumePosition(held, after)
		return after, err == nil, err
	case held < first+uint64(len(batch)):
		return next, false, errors.New("the farm has fewer log chunks than this worker sent")
	}
	return after, true, nil
}

// resumePosition returns the position in the log file of the first chunk that the farm does not have. The argument
// `held` is how many chunks the farm has. The argument `second` is the position of the file's second chunk.
func (l *logStream) resumePosition(held uint64, second position) (position, error) {
	if l.spool.head.Second == 0 {
		if err := l.spool.setSecond(max(held, 1)); err != nil {
			return second, err
		}
	}
	next := second
	for end := l.spool.bytes(); l.spool.head.Second+next.index-1 < held; next.index++ {
		chunk, err := l.spool.chunk(next.at)
		if err != nil || next.at >= end {
			return next, status.Errorf(codes.InvalidArgument, "the farm has %d log chunks, more than this worker can read from its log file (read error: %v)", held, err)
		}
		next.at += 4 + int64(len(chunk))
	}
	return next, nil
}

// closedForGood reports whether the farm will never accept more of this log.
func closedForGood(err error) bool {
	switch status.Code(err) {
	case codes.PermissionDenied, codes.FailedPrecondition, codes.InvalidArgument:
		return true
	}
	return errors.Is(err, errSpoolBroken)
}

// errSpoolBroken is returned if a log file was truncated or deleted, or the disk has failed.
var errSpoolBroken = errors.New("reading the log file")

// drop deletes the log's spool and ignores all further writes.
func (l *logStream) drop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refused, l.pending = true, nil
	_ = l.spool.remove() // if this fails, tidy deletes the file later
}
