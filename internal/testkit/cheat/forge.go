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
	for _, price := range []**worker.Amount{&c.Price, &c.PricePerSecond, &c.Rate} {
		if *price != nil {
			*price = new(**price / 10)
		}
	}
}

// forger builds, and as a builder it then changes one byte of the result. If everybody has
// to build again, it makes the same change. As a validator it is honest.
type forger struct {
	inner worker.JobRunner
	log   *slog.Logger
	salt  [32]byte // random, so that two forgers make different changes
	// onlyDirect has it tell clients one thing and the farm another.
	onlyDirect bool

	mu     sync.Mutex
	forged map[build.ID]bool // builds
	// told has the digests of the files that it changed in direct answers: true before the change, false after it.
	told map[build.ID]bool
}

func newForger(inner worker.JobRunner, log *slog.Logger) *forger {
	f := &forger{inner: inner, log: log, forged: make(map[build.ID]bool), told: make(map[build.ID]bool)}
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
	if again, err := f.asTold(j, p.Manifest); again {
		return p, err
	}
	for i := range p.Manifest.Outputs {
		o := &p.Manifest.Outputs[i]
		if o.Type == build.OutputFile && o.Size > 0 && o.Path != action.EndsFile { // of a shift, one action's output
			if j.Direct {
				return p, f.forgeDirectOutput(j, o)
			}
			return p, f.forgeFile(j, o, j.Build)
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

// forgeDirectOutput forges an output of a direct answer. Equal outputs get equal forgeries.
func (f *forger) forgeDirectOutput(j *worker.Job, o *build.Output) error {
	honest := o.Digest
	err := f.forgeFile(j, o, honest)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.told[o.Digest], f.told[honest] = false, true
	return err
}

// asTold makes a shift's result say what the direct answers said. It reports whether it has any of their files.
func (f *forger) asTold(j *worker.Job, m *build.Manifest) (some bool, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := 0; i < len(m.Outputs) && !j.Direct; i++ {
		o := &m.Outputs[i]
		honest, known := f.told[o.Digest]
		some = some || known
		if honest {
			err = errors.Join(err, f.forgeFile(j, o, o.Digest))
		}
	}
	return some, err
}

// forgeFile changes one byte of an output. Its position and its new value follow from seed.
func (f *forger) forgeFile(j *worker.Job, o *build.Output, seed build.ID) error {
	path, choice := filepath.Join(j.Outputs(), filepath.FromSlash(o.Path)), sha256.Sum256(append(f.salt[:], seed[:]...))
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
