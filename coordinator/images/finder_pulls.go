package images

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/internal/base/caches"
	"gavel/internal/ociimage"
	"gavel/internal/reapi/platform"
)

// limits are the bounds of one coordinator's pulls. docs/guides/IMAGES.md lists them.
type limits struct {
	bytes      int64         // of an image's uncompressed layers: half of what a worker keeps by default
	time       time.Duration // of a pull, with its wait for a turn
	askTime    time.Duration // for a registry to say what a tag names
	tagLasts   time.Duration // until the registry is asked for a tag again
	failLasts  time.Duration // until a failed pull is tried again
	lookUpWait time.Duration // of a look-up in the cache for the registry's word on a tag
	running    int           // pulls that run or wait
	perAccount int           // of those
}

var usualLimits = limits{
	bytes: 16 << 30, time: 30 * time.Minute, askTime: 20 * time.Second, tagLasts: time.Minute, failLasts: 15 * time.Second,
	lookUpWait: time.Second, running: 64, perAccount: 16,
}

const (
	// downloadsAtOnce is how many images a coordinator downloads at the same time. Together with the size limit of an image
	// (limits.bytes), it bounds the disk space of temporary files.
	downloadsAtOnce = 2
	// maxEnded limits how many finished pulls are remembered. It equals the maximum number of image names in a farm.
	maxEnded = 4096
)

// pull is one look-up of an image at its registry, and the download that may follow.
type pull struct {
	ref     ociimage.Reference
	account [32]byte // that asked first
	had     string   // the root that the tag named so far; may be empty
	began   time.Time

	moved chan struct{} // closed when the tag is known to name another image than had
	done  chan struct{} // closed when what follows is set
	image platform.Image
	err   error
	until time.Time // when the outcome is too old
}

func (p *pull) ended() bool { return closed(p.done) }

// hasMoved reports whether the pull has found that its tag now points to a different image. It waits for the registry's
// answer until the pull has run for the given duration, and returns false if there is no answer by then.
func (p *pull) hasMoved(ctx context.Context, moment time.Duration) bool {
	select {
	case <-p.moved:
	case <-p.done:
	case <-ctx.Done():
	case <-time.After(time.Until(p.began.Add(moment))):
	}
	return closed(p.moved)
}

func closed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// pulls tracks the running and recently finished pulls, keyed by image source.
type pulls struct {
	life  context.Context
	stop  context.CancelFunc
	work  sync.WaitGroup
	turns chan struct{} // of downloadsAtOnce

	mu      sync.Mutex // guards what follows
	running map[string]*pull
	ended   caches.LRU[string, *pull]
}

func (t *pulls) init() {
	t.life, t.stop = context.WithCancel(context.Background())
	t.turns, t.running = make(chan struct{}, downloadsAtOnce), map[string]*pull{}
	t.ended = caches.NewLRU[string, *pull](maxEnded)
}

func (t *pulls) forgetFailures() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.ended.Values() {
		if p.err != nil {
			t.ended.Remove(p.ref.Source())
		}
	}
}

var errStopping = status.Error(codes.Unavailable, "the coordinator that pulls the image is stopping")

// Close ends all pulls.
func (f *Finder) Close() error {
	f.pulls.mu.Lock()
	f.pulls.stop()
	f.pulls.mu.Unlock()
	f.pulls.work.Wait()
	return nil
}

// pull returns the running or recently finished pull of an image, or starts a new one. has is the digest of the image
// that the farm already stores for ref, if any.
func (f *Finder) pull(ref ociimage.Reference, account [32]byte, has string) (*pull, error) {
	t, source := &f.pulls, ref.Source()
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.running[source]; p != nil {
		return p, nil
	}
	// An image may have been removed since its pull, or another coordinator may have pulled a newer one.
	if p, ok := t.ended.Get(source); ok && time.Now().Before(p.until) && (p.err != nil && p.had == has || p.err == nil && p.image.Root == has) {
		return p, nil
	}
	own := 0
	for _, p := range t.running {
		if p.account == account {
			own++
		}
	}
	if len(t.running) >= f.limits.running || own >= f.limits.perAccount {
		return nil, status.Errorf(codes.ResourceExhausted, "image %s cannot be pulled now: %d pulls are running, %d of them for this account; the limits are %d in total and %d per account. Try again later",
			ref, len(t.running), own, f.limits.running, f.limits.perAccount)
	}
	if t.life.Err() != nil {
		return nil, errStopping
	}
	p := &pull{ref: ref, account: account, had: has, began: time.Now(), moved: make(chan struct{}), done: make(chan struct{})}
	t.running[source] = p
	t.work.Go(func() {
		p.image, p.err = f.run(t.life, p)
		p.until = time.Now().Add(f.limits.tagLasts)
		if p.err != nil {
			p.until = time.Now().Add(f.limits.failLasts)
		}
		f.found.Forget()
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.running, source)
		t.ended.Add(source, p)
		close(p.done)
	})
	return p, nil
}
