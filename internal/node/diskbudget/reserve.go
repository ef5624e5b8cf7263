package diskbudget

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"gavel/internal/base/retry"
)

// ReserveName is the name of a Reserve's file. The file contains no data, and may be deleted at any time.
const ReserveName = ".reserve"

// Reserve is a directory with a placeholder file that reserves disk space for emergencies. When the disk is full, the
// file shrinks by half. That frees space for Raft's log, and for the storage engine, which needs space in order to
// delete. Blobs do not get the space, because a Budget refuses them earlier. All failures are ignored: a node without a
// reserve works as long as it has space.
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

// Release frees half of the reserve if the disk is full, and reports whether it did. Call it at start-up, before the
// first write.
func (r Reserve) Release() bool {
	d, err := diskOf(string(r))
	if err != nil || d.total == 0 || d.free >= fullBytes {
		return false
	}
	held := r.Bytes()
	return held > 0 && os.Truncate(r.path(), held/2&^(4<<10-1)) == nil
}

// reserveTarget returns the size that the reserve should have. toDelete is the space that the storage engine needs in order to
// delete.
func (d disk) reserveTarget(toDelete int64) int64 {
	return max(d.reserve(), min(toDelete, d.total/engineParts)&^(1<<20-1))
}

// fill resizes the reserve's file to the size `whole`, in bytes. It grows the file only if the disk has enough free
// space.
func (r Reserve) fill(d disk, whole int64) {
	held := r.Bytes()
	if held > whole {
		_ = os.Truncate(r.path(), whole)
	}
	if held >= whole || d.free < whole-held+max(d.reserve(), 2*fullBytes) {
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

// Run maintains the reserve until ctx ends. It gives up a part of the reserve when the disk is full, and takes the
// space back later.
//
// The storage engine needs free space in order to delete rows, and the function toDelete reports how much. If the
// reserve is on the same disk as b's store, it grows to that size. Until it has, b keeps new blobs from taking the
// missing space.
func (r Reserve) Run(ctx context.Context, b *Budget, toDelete func() int64, log *slog.Logger) {
	beside := len(Reserves(string(r), b.config.Dir)) == 1
	var room, written int64
	var asked, released time.Time
	for pause := time.Duration(0); retry.Pause(ctx, pause); {
		pause = pollEvery
		if r.Release() {
			log.Warn("the disk is full, so a part of the reserve is given up", "dir", string(r), "bytes_left", r.Bytes())
			pause, released = releaseEvery, time.Now()
		}
		d, err := diskOf(string(r))
		if err != nil {
			continue
		}
		// Asking lists the engine's files.
		if now := b.bytesWritten(); beside && (now-written >= 1<<20 || time.Since(asked) >= measureEvery) {
			room, written, asked = toDelete(), now, time.Now()
		}
		if time.Since(released) >= refillAfter {
			r.fill(d, d.reserveTarget(room))
		}
		if beside {
			b.owed.Store(max(0, d.reserveTarget(room)-r.Bytes()))
		}
	}
}

// Reserves returns one Reserve for each disk that has any of dirs. The reserve lies in the first of dirs that is on
// that disk. A directory that does not exist is skipped.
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
