package load

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"gavel/sandbox"
	"gavel/sandbox/native"
)

// sandboxes compares gavel's own sandbox with bubblewrap. All processors are busy, so the number of
// starts a second says how much processor time each takes, with what the kernel does for it later.
func sandboxes(ctx context.Context, _ *client, o Options) ([]row, error) {
	bare, err := start(ctx, o.For/3, bareSandbox...)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "gavel-bench-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	r, err := native.New(ctx, native.Config{ScratchDir: dir})
	if err != nil {
		return nil, err
	}
	inputs := filepath.Join(dir, "inputs")
	err = errors.Join(os.Mkdir(inputs, 0o755), os.WriteFile(filepath.Join(inputs, "in"), []byte("text\n"), 0o644), os.Chown(inputs, r.Describe().InputUID, r.Describe().InputGID))
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	second, err := busy(ctx, r, inputs, o.For/3, "/bin/true")
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	copies, err := busy(ctx, r, inputs, o.For/3, trivial...)
	if err = errors.Join(err, r.Close()); err != nil {
		return nil, err
	}
	each := func(second float64) float64 { return float64(runtime.NumCPU()) * 1000 / second }
	return []row{{"processor time of a native sandbox", "of a bare sandbox", each(second), each(bare.second), "ms"},
		{"the trivial command in native sandboxes, without a farm", "bare sandboxes, all processors busy", copies, bare.second, "/s"}}, nil
}

// busy returns how many sandboxes an account starts a second.
func busy(ctx context.Context, r sandbox.Runner, dir string, span time.Duration, argv ...string) (float64, error) {
	var count atomic.Int64
	var failed error
	var mu sync.Mutex
	var workers sync.WaitGroup
	begun := time.Now()
	for range 4 * runtime.NumCPU() {
		workers.Go(func() {
			for time.Since(begun) < span {
				res, err := r.Run(ctx, sandbox.Spec{Root: sandbox.HostRoot, Argv: argv, InputDir: dir, OutputDir: dir, Account: "bench"})
				if err == nil && (res.Status != sandbox.Exited || res.ExitCode != 0) {
					err = fmt.Errorf("%s ended with %+v", argv[0], res)
				}
				if err != nil {
					mu.Lock()
					failed = errors.Join(failed, err)
					mu.Unlock()
					return
				}
				count.Add(1)
			}
		})
	}
	workers.Wait()
	return float64(count.Load()) / time.Since(begun).Seconds(), failed
}
