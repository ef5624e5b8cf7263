package cheat

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"

	"gavel/api/action"
	"gavel/raftfsm/build"
	"gavel/worker"
)

// lowball makes a worker bid a tenth of its price, so that it is sure to win.
func lowball(c *worker.Config) {
	for _, price := range []**worker.Amount{&c.Price, &c.PricePerSecond} {
		if *price != nil {
			*price = new(**price / 10)
		}
	}
}

// forger builds, and as a builder it then changes one byte of the result. If everybody has
// to build again, it makes the same change. As a validator it is honest.
type forger struct {
	inner worker.Executor
	log   *slog.Logger
	salt  [32]byte // random, so that two forgers make different changes
	// onlyDirect has it tell clients one thing and the farm another.
	onlyDirect bool

	mu     sync.Mutex
	forged map[build.ID]bool // builds
}

func newForger(inner worker.Executor, log *slog.Logger) *forger {
	f := &forger{inner: inner, log: log, forged: make(map[build.ID]bool)}
	_, _ = rand.Read(f.salt[:]) // never fails
	return f
}

// Execute implements worker.Executor.
func (f *forger) Execute(ctx context.Context, j *worker.Job) (*worker.Product, error) {
	p, err := f.inner.Execute(ctx, j)
	if err != nil || !f.forges(j) {
		return p, err
	}
	f.log.Warn("forges the result", "build", full(j.Build), "lease", full(j.Lease))
	for i := range p.Manifest.Outputs {
		o := &p.Manifest.Outputs[i]
		if o.Type == build.OutputFile && o.Size > 0 && o.Path != action.EndsFile { // of a shift, one action's output
			choice := sha256.Sum256(append(f.salt[:], j.Build[:]...))
			return p, forgeFile(filepath.Join(j.Outputs(), filepath.FromSlash(o.Path)), o, choice)
		}
	}
	if p.Manifest.Status == build.StatusExited {
		p.Manifest.ExitCode ^= 1 // there is no output to change, so change the exit code
	}
	return p, nil
}

// forges returns whether to forge a job's result. It remembers the builds whose first
// result it forged.
func (f *forger) forges(j *worker.Job) bool {
	if j.Direct || f.onlyDirect {
		return j.Direct
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if j.Builder {
		f.forged[j.Build] = true
	}
	return j.Builder || j.Again && f.forged[j.Build]
}

// forgeFile changes one byte of a file. choice determines its position and its new value.
func forgeFile(path string, o *build.Output, choice [32]byte) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("forging: %w", err)
	}
	at := binary.BigEndian.Uint64(choice[:]) % uint64(len(content))
	content[at] ^= 1 + choice[8]%255
	o.Digest = sha256.Sum256(content)
	// Make a new file, because the old one may be read-only.
	if err := errors.Join(os.Remove(path), os.WriteFile(path, content, 0o644)); err != nil {
		return fmt.Errorf("forging: %w", err)
	}
	return nil
}
