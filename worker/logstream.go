package worker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/internal/retry"
	"gavel/sandbox"
)

// logStream sends a build's log to the farm. It gathers the text into chunks, keeps them on
// this machine's disk until the farm has them, seals each to the requester and sends them
// in order. A write never waits for the farm and never fails, so a slow or absent farm
// neither delays the build nor shortens its log.
type logStream struct {
	*sandbox.CappedLog // bounds what all tries of an assignment print together

	spool  *logSpool
	seal   func(sequence uint64, plain []byte) ([]byte, error)
	append func(ctx context.Context, first uint64, chunks [][]byte) (held uint64, err error)
	began  time.Time
	ready  chan struct{} // holds a token when there is something to do
	ended  chan struct{} // closed when nothing more is sent
	stop   context.CancelFunc

	mu      sync.Mutex
	pending []byte // less than a chunk
	lost    int64  // bytes that could not be written to disk since the last note about it
	closed  bool   // the log is complete
	refused bool   // the farm accepts no more of this log; the rest is dropped
}

// startLog sends what is in spool, and then what is written to the stream.
func startLog(ctx context.Context, spool *logSpool, seal func(uint64, []byte) ([]byte, error),
	send func(context.Context, uint64, [][]byte) (uint64, error)) *logStream {
	ctx, stop := context.WithCancel(ctx)
	l := &logStream{spool: spool, seal: seal, append: send, began: time.Now(), ready: make(chan struct{}, 1), ended: make(chan struct{}), stop: stop}
	l.CappedLog = sandbox.NewEndedLog(logTaker{l}, max(logAssignmentBytes-spool.bytes(), logAssignmentLeastBytes))
	go l.run(ctx)
	return l
}

// logTaker is where a stream's CappedLog writes to.
type logTaker struct{ *logStream }

// Write writes full chunks to disk and keeps the rest in memory. It never fails.
func (t logTaker) Write(p []byte) (int, error) {
	l := t.logStream
	l.mu.Lock()
	if !l.refused {
		l.pending = append(l.pending, p...)
		for len(l.pending) >= logChunkBytes {
			l.keep(logChunkBytes)
		}
	}
	l.mu.Unlock()
	l.signal()
	return len(p), nil
}

// keep writes the first n pending bytes as a chunk; l.mu is held. If the disk does not
// accept them, a note in the log says how many bytes are missing at this place.
func (l *logStream) keep(n int) {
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

func (l *logStream) signal() {
	select {
	case l.ready <- struct{}{}:
	default:
	}
}

// finish marks the end of the log. Sending goes on in the background.
func (l *logStream) finish() {
	l.End()
	l.mu.Lock()
	l.keep(len(l.pending))
	if l.lost == 0 && l.spool.add(nil) != nil {
		l.lost++ // without the end mark, readers are told that the log is incomplete
	}
	l.closed = true
	l.mu.Unlock()
	l.signal()
}

// leave writes the rest to disk and stops sending, so that the next process can continue
// the log.
func (l *logStream) leave() {
	l.End()
	l.mu.Lock()
	l.keep(len(l.pending))
	l.mu.Unlock()
	l.stop()
	<-l.ended
}

// position is the place of a chunk in a spool.
type position struct {
	index uint64 // of the chunk there
	at    int64
}

func (l *logStream) run(ctx context.Context) {
	defer close(l.ended)
	defer l.stop()
	next, known := position{at: logHeadBytes}, false // known: the farm holds exactly the chunks before next
	var closedAt time.Time
	backoff := retry.Backoff{First: retryFirst, Most: logRetryMost}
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
			next, known, err = l.offer(ctx, next, after, known, batch)
		}
		switch {
		case err == nil:
			backoff.Reset()
		case closedForGood(err), closed && time.Since(closedAt) > logPatience:
			l.drop()
			return
		default:
			backoff.Pause(ctx)
		}
	}
	_ = l.spool.close() // all is in the file
}

func (l *logStream) isClosed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.closed
}

// gather waits for something to send. It then waits a little longer for more lines, so that
// a build that prints all the time has few chunks; the older the log, the longer it waits.
// The end of the log is sent at once. All chunks before sent have been sent.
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
		case <-l.ready: // more is there, or the end
		case <-t.C:
			waits = false
		case <-ctx.Done():
			return
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.keep(len(l.pending))
}

// read returns the next chunks, not sealed, and the position after them. As long as it is
// unknown what the farm holds, it returns only the first chunk.
func (l *logStream) read(from position, known bool) (batch [][]byte, after position, err error) {
	most := logChunksAtOnce
	if !known {
		from, most = position{at: logHeadBytes}, 1
	}
	for end := l.spool.bytes(); from.at < end && len(batch) < most; from.index++ {
		chunk, err := l.spool.chunk(from.at)
		if err != nil {
			return nil, from, fmt.Errorf("%w: %w", errSpoolBroken, err)
		}
		batch = append(batch, chunk)
		from.at += 4 + int64(len(chunk))
	}
	return batch, from, nil
}

// offer sends a batch once. While it is unknown what the farm holds, the batch is only the
// first chunk, which is empty. The farm ignores it if it has it, and answers how many
// chunks it holds.
func (l *logStream) offer(ctx context.Context, next, after position, known bool, batch [][]byte) (position, bool, error) {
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
		after, err = l.goOn(held, after)
		return after, err == nil, err
	case held < first+uint64(len(batch)):
		return next, false, errors.New("the farm holds less of the log than it was sent")
	}
	return after, true, nil
}

// goOn returns the position of the first chunk that the farm does not hold. second is the
// position of the second chunk.
func (l *logStream) goOn(held uint64, second position) (position, error) {
	if l.spool.head.Second == 0 {
		if err := l.spool.setSecond(max(held, 1)); err != nil {
			return second, err
		}
	}
	next := second
	for end := l.spool.bytes(); l.spool.head.Second+next.index-1 < held; next.index++ {
		chunk, err := l.spool.chunk(next.at)
		if err != nil || next.at >= end {
			return next, status.Errorf(codes.InvalidArgument, "the farm holds %d chunks of a log that has fewer (%v)", held, err)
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

// errSpoolBroken is returned if a log's file was cut or deleted, or its disk is broken.
var errSpoolBroken = errors.New("reading a log's file")

// drop deletes what is stored of the log, and ignores what is written from now on.
func (l *logStream) drop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refused, l.pending = true, nil
	_ = l.spool.remove() // if this fails, tidy deletes it later
}
