package worker

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"gavel/api/action"
	"gavel/sandbox"
	"gavel/worker/warmdirs"
)

// warmDirs lists the cache directories that an assignment lets the worker keep between builds, and their
// owner.
type warmDirs struct {
	owner string
	dirs  []string
}

// openWarm returns the worker's warm caches, or nil if the worker always builds cold.
func (w *worker) openWarm() (*warmdirs.Store, error) {
	c, d := &w.config, w.runner.Describe()
	if !d.Warm {
		w.log.Info("builds with --warm run cold here: warm directories need the sandbox " + SandboxNative)
		return nil, nil
	}
	return warmdirs.Open(filepath.Join(c.Dir, "warm"), *c.WarmBytes, d.InputUID)
}

// warmKey returns the key of a job's cache. A copy in memory must also fit the command's memory limit, as its outputs must.
func (s *sandboxRunner) warmKey(j *Job, a *action.Action, spec *sandbox.Spec) warmdirs.Key {
	key := warmdirs.Key{Owner: j.warm.owner, Image: spec.Root, Dirs: j.warm.dirs, Bytes: spec.Limits.WithDefaults().DiskBytes}
	if s.caches.Copies() {
		key.Bytes = min(key.Bytes, j.allowance.limits(a).MemoryBytes, s.memory.maxCopy)
	}
	return key
}

// reserveMemory waits until the budget has room for a command that needs so many bytes, and for the copy of its cache.
func (s *sandboxRunner) reserveMemory(ctx context.Context, j *Job, key warmdirs.Key, bytes int64) (release func(), err error) {
	if len(j.warm.dirs) == 0 || j.Again {
		return s.memory.takeFor(ctx, j.idle, bytes)
	}
	for {
		copied := s.caches.MemoryBytes(key)
		release, err := s.memory.takeFor(ctx, j.idle, bytes+copied)
		if err != nil || s.caches.MemoryBytes(key) <= copied {
			return release, err
		}
		release() // another build has enlarged the cache during the wait
	}
}

// warmUp adds to spec the cache directories that the job may reuse from earlier builds. If that fails, the command runs
// without a cache, which is always correct. Call `done` after the command, and pass whether the command ran to
// completion.
//
// If the job repeats a build because the workers' results differed, the cache may have been the cause. warmUp then
// deletes the cache, and the command runs without one.
func (s *sandboxRunner) warmUp(ctx context.Context, j *Job, key warmdirs.Key, spec *sandbox.Spec) (done func(ran bool)) {
	nothing := func(bool) {}
	if len(j.warm.dirs) == 0 {
		return nothing
	}
	say := func(what string, why error) {
		if why != nil {
			s.log.Warn(what, "build", full(j.Build), "why", why)
			fmt.Fprintf(j.Log, "gavel: %s: %v\n", what, why)
		}
	}
	const cold = "the command runs without its warm cache"
	switch {
	case s.caches == nil:
		say(cold, errors.New("warm caches need a worker with --sandbox "+SandboxNative))
		return nothing
	case j.Again:
		say("the warm cache is not removed", s.caches.Remove(key))
		return nothing
	}
	cache, err := s.caches.Take(ctx, key)
	if err != nil {
		say(cold, err)
		return nothing
	}
	spec.Warm = &cache.Warm
	return func(ran bool) {
		if ran {
			say("the warm cache is not kept", cache.Keep(ctx))
		} else {
			say("the warm cache is not removed", cache.Drop())
		}
	}
}
