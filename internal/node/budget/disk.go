package budget

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"gavel/internal/base/hostos"
)

// disk is the room of a file system.
type disk struct {
	total, free int64 // bytes; both are 0 if it does not tell
	inodes      hostos.Inodes
}

// diskOf looks at the file system on which dir is, or would be made.
func diskOf(dir string) (disk, error) {
	total, free, err := hostos.Room(dir)
	if errors.Is(err, fs.ErrNotExist) && filepath.Dir(dir) != dir {
		return diskOf(filepath.Dir(dir))
	}
	if err != nil {
		return disk{}, fmt.Errorf("checking the disk of %s: %w", dir, err)
	}
	return disk{total, free, hostos.InodesOf(dir)}, nil
}

func (d disk) reserve() int64 { return min(d.total/diskParts, reserveBytes) }
func (d disk) margin() int64  { return min(d.total/diskParts, marginBytes) }

// outOfInodes reports whether the free inodes are needed for Raft and the engine.
func (d disk) outOfInodes() bool { return d.inodes.Free < min(d.inodes.Total/diskParts, reserveInodes) }

// inodeExcess returns how many bytes of blobs must go at least, until the disk has so many margins of inodes free. Only
// a blob of more than smallBytes has an inode.
func (d disk) inodeExcess(margins int64) int64 {
	wanted := margins * min(d.inodes.Total/diskParts, marginInodes)
	return max(0, wanted-d.inodes.Free) * smallBytes
}

// Directories of a store that are no part of its files. BackupDir has a backup's copy of the engine, which is mostly
// hard links, and does not count. DamagedDir has an engine that was set aside. No eviction can remove it, so it does not
// count either.
const (
	DamagedDir = "damaged"
	engineDir  = "engine"
	logsDir    = "logs"
	BackupDir  = ".backup"
)

// measure returns the room that a store's directory or one of those below it takes, with that of the other stores that
// share its large blobs. They have hard links of what is below files/, and a copy of all else.
func measure(ctx context.Context, dir string, sharers int64) (bytes int64, err error) {
	dir = filepath.Clean(dir) + "/" // the slash follows a link to the store
	err = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = e.Info()
		}
		switch {
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission): // such as lost+found
			return nil
		case err != nil:
			return err
		case e.IsDir() && e.Name() == "incoming":
			return fs.SkipDir // unfinished writes are counted when they are admitted
		case e.IsDir() && slices.Contains([]string{engineDir, logsDir, BackupDir, DamagedDir}, path[len(dir):]):
			return fs.SkipDir
		}
		room := info.Sys().(*syscall.Stat_t).Blocks * 512
		if e.IsDir() || !strings.HasPrefix(path[len(dir):], "files/") {
			room *= sharers
		}
		bytes += room
		return ctx.Err()
	})
	if err != nil {
		return 0, fmt.Errorf("measuring the store: %w", err)
	}
	return bytes, nil
}
