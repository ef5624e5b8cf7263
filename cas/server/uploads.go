package server

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
)

// uploads tracks the unfinished ByteStream uploads. Each upload feeds a running Put of the store through a pipe. So
// content reaches the store as it arrives, and an interrupted upload only has to wait for its next stream.
type uploads struct {
	running sync.WaitGroup

	mu    sync.Mutex
	byKey map[uploadKey]*upload // guarded by mu
	count map[[32]byte]int      // of byKey by account; guarded by mu
}

type uploadKey struct {
	account [32]byte
	cas.Resource
}

// upload is one unfinished ByteStream upload. The stream that attached it owns it until park or drop is called.
type upload struct {
	key       uploadKey
	content   *io.PipeWriter
	committed atomic.Int64 // bytes the store's Put has taken
	stop      context.CancelFunc
	stored    chan struct{} // closed when Put has returned
	err       error         // what Put returned; set before stored is closed

	attached bool        // guarded by uploads.mu
	parked   time.Time   // guarded by uploads.mu
	expiry   *time.Timer // of a parked one; guarded by uploads.mu
}

func newUploads() *uploads {
	return &uploads{byKey: map[uploadKey]*upload{}, count: map[[32]byte]int{}}
}

// attach resumes the upload k, or starts it if it is new.
func (us *uploads) attach(k uploadKey, to cas.Store) (*upload, error) {
	us.mu.Lock()
	defer us.mu.Unlock()
	if u, ok := us.byKey[k]; ok {
		if u.attached {
			// The stream it was interrupted on may not have noticed yet.
			return nil, status.Error(codes.Unavailable, "another stream is writing this upload; try again")
		}
		u.expiry.Stop()
		u.attached = true
		return u, nil
	}
	if us.count[k.account] >= maxUploadsPerAccount || len(us.byKey) >= maxUploads {
		oldest := us.oldestParked(k.account)
		if oldest == nil {
			return nil, status.Error(codes.ResourceExhausted, "too many uploads at once; finish some first")
		}
		us.remove(oldest)
	}
	ctx, stop := context.WithCancel(context.Background())
	r, w := io.Pipe()
	u := &upload{key: k, content: w, stop: stop, stored: make(chan struct{}), attached: true}
	us.byKey[k] = u
	us.count[k.account]++
	us.running.Go(func() {
		u.err = to.Put(ctx, k.Digest, r)
		// Later writes return the error with which the store ended the upload.
		r.CloseWithError(errors.Join(errStopped, u.err))
		close(u.stored)
	})
	return u, nil
}

// errStopped marks a write to an upload whose Put has returned.
var errStopped = errors.New("the store has already ended this upload")

func (us *uploads) oldestParked(account [32]byte) *upload {
	var oldest *upload
	for _, u := range us.byKey {
		if !u.attached && u.key.account == account && (oldest == nil || u.parked.Before(oldest.parked)) {
			oldest = u
		}
	}
	return oldest
}

// park detaches u from its stream. The upload is removed unless another stream resumes it within resumeWindow.
func (us *uploads) park(u *upload) {
	us.mu.Lock()
	defer us.mu.Unlock()
	u.attached, u.parked = false, time.Now()
	u.expiry = time.AfterFunc(resumeWindow, func() {
		us.mu.Lock()
		defer us.mu.Unlock()
		if !u.attached {
			us.remove(u)
		}
	})
}

// drop cancels the upload u and forgets it.
func (us *uploads) drop(u *upload) {
	us.mu.Lock()
	defer us.mu.Unlock()
	us.remove(u)
}

// remove cancels the upload u and forgets it. It may be called more than once for u. mu must be held.
func (us *uploads) remove(u *upload) {
	u.stop()
	u.content.CloseWithError(context.Canceled)
	if us.byKey[u.key] != u {
		return
	}
	delete(us.byKey, u.key)
	if us.count[u.key.account]--; us.count[u.key.account] == 0 {
		delete(us.count, u.key.account)
	}
}

func (us *uploads) committed(k uploadKey) int64 {
	us.mu.Lock()
	defer us.mu.Unlock()
	if u, ok := us.byKey[k]; ok {
		return u.committed.Load()
	}
	return 0
}

func (us *uploads) close() {
	us.mu.Lock()
	for _, u := range us.byKey {
		if u.expiry != nil {
			u.expiry.Stop()
		}
		us.remove(u)
	}
	us.mu.Unlock()
	us.running.Wait()
}

// write passes data, which starts at offset, to the store. It skips the bytes that are already committed, because a
// client may send them again.
func (u *upload) write(data []byte, offset int64) error {
	known := min(u.committed.Load()-offset, int64(len(data)))
	if known == int64(len(data)) {
		return nil // a pipe would wait for a reader even of nothing
	}
	n, err := u.content.Write(data[known:])
	u.committed.Add(int64(n))
	if errors.Is(err, errStopped) {
		<-u.stored
		return u.err
	}
	return err
}

// complete ends the upload's content, waits for the store's Put, and returns its error.
func (u *upload) complete() error {
	u.content.Close()
	<-u.stored
	return u.err
}
