package diskbudget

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

// disk is the total and free space of a file system.
type disk struct {
	total, free int64 // bytes; both are 0 if it does not tell
	inodes      hostos.Inodes
}

// diskOf returns the space of the file system that contains dir, or would contain it if dir were created.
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

// outOfInodes reports whether so few inodes are free that they must be left to Raft and the storage engine.
func (d disk) outOfInodes() bool { return d.inodes.Free < min(d.inodes.Total/diskParts, reserveInodes) }

// inodeExcess returns at least how many bytes of blobs must be evicted to free enough inodes. The goal is `margins`
// times the disk's safety margin of free inodes. Only a blob larger than smallBytes has an inode, so each missing inode
// counts as that many bytes.
func (d disk) inodeExcess(margins int64) int64 {
	wanted := margins * min(d.inodes.Total/diskParts, marginInodes)
	return max(0, wanted-d.inodes.Free) * smallBytes
}

// These subdirectories of a store are not measured with its blob files. BackupDir contains a backup's copy of the
// storage engine, which is mostly hard links. DamagedDir contains an engine that was set aside, which no eviction can
// remove. Neither of the two counts against the budget.
const (
	DamagedDir = "damaged"
	engineDir  = "engine"
	logsDir    = "logs"
	BackupDir  = ".backup"
)

// measure returns the disk space that dir uses in all sharers' stores together. dir is a store's directory or one of
// its subdirectories. The stores share the files below files/ as hard links, and each has its own copy of everything
// else.
//
// It skips unfinished writes, and dir's subdirectories engineDir, logsDir, BackupDir and DamagedDir.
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
