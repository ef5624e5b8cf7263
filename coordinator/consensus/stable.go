package consensus

import (
	"runtime"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// retryingStableStore stores the term and the votes, and retries a failed write until it succeeds. The
// retries are needed because raft panics if it cannot write its term, for example on a full disk. While a
// write is retried, this node answers no Raft messages, and the other nodes continue without it.
type retryingStableStore struct {
	raft.StableStore
	log    hclog.Logger
	closed chan struct{} // closed by close
	once   sync.Once
}

func newRetryingStableStore(s raft.StableStore, log hclog.Logger) *retryingStableStore {
	return &retryingStableStore{StableStore: s, log: log, closed: make(chan struct{})}
}

// close stops the retries of failed writes.
func (s *retryingStableStore) close() { s.once.Do(func() { close(s.closed) }) }

// Set implements raft.StableStore.
func (s *retryingStableStore) Set(key, value []byte) error {
	s.retryWrite(func() error { return s.StableStore.Set(key, value) })
	return nil
}

// SetUint64 implements raft.StableStore. It skips a write that would not change the value. The reason is
// that raft rewrites its current term at startup, and on a full disk the retries of that write would block
// Open forever.
func (s *retryingStableStore) SetUint64(key []byte, value uint64) error {
	if old, err := s.GetUint64(key); err == nil && old == value {
		return nil
	}
	s.retryWrite(func() error { return s.StableStore.SetUint64(key, value) })
	return nil
}

func (s *retryingStableStore) retryWrite(write func() error) {
	for tries := 0; ; tries++ {
		err := write()
		if err == nil {
			if tries > 0 {
				s.log.Info("term and votes can be written again")
			}
			return
		}
		if tries == 0 {
			s.log.Error("term and votes cannot be written; this coordinator takes no part until they can be", "error", err)
		}
		select {
		case <-time.After(writePause):
		case <-s.closed:
			// The node is stopping. Returning nil would let raft continue without the write, and an error would make
			// raft panic, so end the goroutine instead. Only raft's own goroutines reach this point, and raft waits
			// for them to end.
			runtime.Goexit()
		}
	}
}
