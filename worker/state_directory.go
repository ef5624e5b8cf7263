package worker

import (
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"gavel/internal/base/durable"
	"gavel/internal/base/hostos"
	"gavel/raftfsm/build"
)

// lockTimeout is how long to wait for a worker that is exiting. The kernel releases the lock when
// that worker's process ends.
const lockTimeout = 2 * time.Second

// lockDir makes this process the only worker in dir until the returned file is closed. The
// file contains the process id, so that a second worker can name the first one in its error.
func lockDir(dir string) (*os.File, error) {
	path := filepath.Join(dir, "worker.lock")
	f, err := hostos.LockFile(path, 0o644, lockTimeout)
	if errors.Is(err, hostos.ErrLocked) {
		pid, _ := os.ReadFile(path) // the file may be briefly empty
		return nil, fmt.Errorf("this worker is already running as process %.20s in %s: stop that process first, or give this worker its own name, key and directory",
			strings.TrimSpace(string(pid)), dir)
	}
	if err != nil {
		return nil, fmt.Errorf("locking the worker's directory: %w", err)
	}
	if err := errors.Join(f.Truncate(0), writePID(f)); err != nil {
		return nil, errors.Join(fmt.Errorf("locking the worker's directory: %w", err), f.Close())
	}
	return f, nil
}

func writePID(f *os.File) error {
	_, err := f.WriteAt(fmt.Appendln(nil, os.Getpid()), 0)
	return err
}

// ownerName is the name of the file that stores the owner label of a worker's containers and images. The file contains
// the label, a space, and the path of the worker's directory.
const ownerName = "sandbox-owner"

// ownerBytes is how many bytes of the key's hash form the owner label of containers and images.
const ownerBytes = 16

// sandboxOwner returns the label that marks this worker's containers and images. The label is derived from the key at
// the first start, and is saved in dir. It stays when the key is replaced, so that the worker still finds and removes
// its leftovers. A copy of the directory derives a new label, because it may become another worker. The account cannot
// be the label, because the sandbox starts before the farm answers.
func sandboxOwner(dir string, key build.ID, log *slog.Logger) string {
	owner := hex.EncodeToString(key[:ownerBytes])
	dir, err := filepath.Abs(dir)
	if err != nil {
		return owner
	}
	path := filepath.Join(dir, ownerName)
	text, _ := os.ReadFile(path) // a missing or damaged file is written again
	kept, keptDir, _ := strings.Cut(string(text), " ")
	if raw, err := hex.DecodeString(kept); err == nil && len(raw) == ownerBytes && keptDir == dir {
		return kept
	}
	file := durable.File{Temp: "." + ownerName + "-*"}
	if err := file.Write(path, []byte(owner+" "+dir)); err != nil { // a full disk must not prevent the start
		log.Warn("with another key it would not find its containers and images", "why", err)
	}
	return owner
}
