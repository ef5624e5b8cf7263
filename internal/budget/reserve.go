package budget

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"gavel/internal/retry"
)

// ReserveName is the file of a Reserve. It has no content, and may be deleted at any time.
const ReserveName = ".reserve"

// Reserve is the directory of a file that holds room on its disk. When the disk is full, the file gives half of its
// room to whoever writes next: Raft's log, and the engine, which needs room to delete. Blobs do not get it, because
// a Budget refuses them earlier. All failures are ignored: a node without a reserve works as long as it has room.
type Reserve string

func (r Reserve) path() string { return filepath.Join(string(r), ReserveName) }

// Bytes returns how much room the reserve holds.
func (r Reserve) Bytes() int64 {
	info, err := os.Stat(r.path())
	if err != nil {
		return 0
	}
	return info.Size()
}

// Release gives up half of the reserve if the disk is full, and reports whether it did. Call it before the first
// write of a start.
func (r Reserve) Release() bool {
	d, err := diskOf(string(r))
	if err != nil || d.total == 0 || d.free >= fullBytes {
		return false
	}
	held := r.Bytes()
	return held > 0 && os.Truncate(r.path(), held/2&^(4<<10-1)) == nil
}

// fill makes the reserve whole if the disk has room for that. It must let the engine delete.
func (r Reserve) fill(toDelete int64) {
	d, err := diskOf(string(r))
	held, whole := r.Bytes(), min(d.total/diskParts, max(reserveBytes, toDelete&^(1<<20-1)))
	if err != nil || held >= whole || d.free < whole-held+max(d.reserve(), 2*fullBytes) {
		return
	}
	f, err := os.OpenFile(r.path(), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return
	}
	defer f.Close()
	if err := unix.Fallocate(int(f.Fd()), 0, held, whole-held); errors.Is(err, unix.EOPNOTSUPP) {
		_, _ = f.WriteAt(make([]byte, min(whole-held, reserveBytes)), held)
	}
}

// Run releases and fills the reserve until ctx ends. toDelete says how much room the store's engine needs to delete.
func (r Reserve) Run(ctx context.Context, toDelete func() int64, log *slog.Logger) {
	var asked chore
	var room int64
	for pause := time.Duration(0); retry.Pause(ctx, pause); {
		if pause = lookEvery; r.Release() {
			log.Warn("the disk is full, so a part of the reserve is given up", "dir", string(r), "bytes_left", r.Bytes())
			pause = releaseEvery
		} else {
			_ = asked.run(time.Minute, measureFactor, func() error { room = toDelete(); return nil })
			r.fill(room)
		}
	}
}

// Reserves returns one reserve for each disk, in the first of the directories that lies on it. A directory that does
// not exist gets none.
func Reserves(dirs ...string) (all []Reserve) {
	seen := map[uint64]bool{}
	for _, dir := range dirs {
		info, err := os.Stat(dir)
		if err != nil {
			continue
		}
		if device := uint64(info.Sys().(*syscall.Stat_t).Dev); !seen[device] {
			seen[device], all = true, append(all, Reserve(dir))
		}
	}
	return all
}
