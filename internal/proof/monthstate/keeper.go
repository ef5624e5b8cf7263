package monthstate

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"gavel/internal/base/durable"
	"gavel/internal/base/retry"
	"gavel/raftfsm"
	"gavel/raftfsm/wire"
)

const (
	// dayMillis is the interval at which the current month's saved state is replaced. So the last state of each month is at
	// most a day older than the month's end. An account's monthly statement then needs a replay of only that month and at
	// most one more day.
	dayMillis = 24 * 3_600_000
	// writePause is the interval at which a Keeper checks whether the epoch of a newly captured state has been published.
	writePause = 5 * time.Second
	// tempPrefix is the name prefix of a state file that is still being written.
	tempPrefix = ".state-"
)

// Keeper saves the farm state once a day, at the end of the day's first epoch. The file is named after the month, so
// only each month's last state remains.
type Keeper struct {
	dir string
	// The fields newest, latest and due are used only by the goroutine that applies entries.
	newest Header
	latest int64
	due    bool // the last entry has ended the epoch of newest

	mu      sync.Mutex
	waiting map[string]*State // by path, until the epoch's entries are published; guarded by mu
}

// Open returns the keeper of the states in dir. It ignores files that it cannot read, because a reader can replay instead.
func Open(dir string) *Keeper {
	k := &Keeper{dir: dir, waiting: map[string]*State{}}
	files, _ := os.ReadDir(dir)
	for _, file := range files {
		path := filepath.Join(dir, file.Name())
		if strings.HasPrefix(file.Name(), tempPrefix) {
			_ = os.Remove(path) // a crash has left it; the next start tries again
			continue
		}
		f, err := os.Open(path)
		if err != nil {
			continue
		}
		var h Header
		raw, err := io.ReadAll(io.LimitReader(f, headerBytes))
		if errors.Join(err, f.Close(), wire.Decode(raw, &h)) == nil && Path(time.UnixMilli(h.WallMillis)) == Prefix+file.Name() && h.Epoch > k.newest.Epoch {
			k.newest, k.latest = h, h.LatestMillis
		}
	}
	return k
}

// Observe must be called for each applied entry, to decide whether a state is due to be saved. Call Capture after
// Observe, before the next entry is applied.
func (k *Keeper) Observe(a *raftfsm.Applied) {
	k.latest = max(k.latest, a.WallMillis)
	for i := range a.Items {
		if e := a.Items[i].Epoch; e != nil && e.Number > k.newest.Epoch && e.WallMillis/dayMillis != k.newest.WallMillis/dayMillis {
			k.newest, k.due = Header{e.Number, e.WallMillis, k.latest}, true
		}
	}
}

// Capture calls snapshot if Observe has found that the state after the last entry must be saved. The snapshot stays in
// memory until Write stores it.
func (k *Keeper) Capture(snapshot func() (index uint64, raw []byte)) {
	if !k.due {
		return
	}
	_, raw := snapshot()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.due, k.waiting[Path(time.UnixMilli(k.newest.WallMillis))] = false, &State{k.newest, raw}
}

// Write stores each captured state whose epoch has been published. A state that is stored earlier could reveal a bid
// that is still secret.
func (k *Keeper) Write(published func(epoch uint64) bool) (err error) {
	k.mu.Lock()
	waiting := maps.Clone(k.waiting)
	k.mu.Unlock()
	for path, s := range waiting {
		if !published(s.Epoch) {
			continue
		}
		file := filepath.Join(k.dir, strings.TrimPrefix(path, Prefix))
		err = errors.Join(err, os.MkdirAll(k.dir, 0o700), durable.File{Temp: tempPrefix + "*", Sync: durable.SyncContent}.Write(file, wire.Encode(s)))
		k.mu.Lock()
		if k.waiting[path] == s { // also after a failure, because tomorrow's state serves too
			delete(k.waiting, path)
		}
		k.mu.Unlock()
	}
	return err
}

// Run calls Write until ctx ends, and then once more.
func (k *Keeper) Run(ctx context.Context, published func(epoch uint64) bool, log *slog.Logger) {
	for more := true; more; {
		more = retry.Pause(ctx, writePause)
		if err := k.Write(published); err != nil {
			log.Warn("today's farm state is not saved, so statements may replay more of the log", "error", err)
		}
	}
}

// Read returns the encoded state at a path. The error wraps fs.ErrNotExist if there is none. k may be nil.
func (k *Keeper) Read(path string) ([]byte, error) {
	month := strings.TrimPrefix(path, Prefix)
	if _, err := time.Parse(monthLayout, month); err != nil || k == nil {
		return nil, fs.ErrNotExist
	}
	return os.ReadFile(filepath.Join(k.dir, month))
}
