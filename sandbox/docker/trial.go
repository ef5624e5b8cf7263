package docker

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/moby/moby/client"
	"github.com/opencontainers/go-digest"

	"gavel/internal/base/retry"
	"gavel/sandbox"
	"gavel/sandbox/container"
	"gavel/sandbox/selftest"
)

// Ping asks the engine once whether it is there, and looks at its disk. Its error wraps sandbox.ErrUnavailable, and also
// syscall.ENOSPC if that disk is nearly full.
func (r *Runner) Ping(ctx context.Context) error {
	if err := r.pingEngine(ctx); err != nil {
		return err
	}
	return r.checkDisk()
}

// pingEngine returns an error if the engine does not answer.
func (r *Runner) pingEngine(ctx context.Context) error {
	if _, err := r.engine.Ping(ctx, client.PingOptions{}); err != nil {
		return container.Unavailable(r.unreachableError(err))
	}
	return nil
}

// whileAnswering returns a context for a call that may take any time, such as loading an image. The context ends if the
// engine stops answering, and its cause then says so.
func (r *Runner) whileAnswering(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for retry.Pause(ctx, pingEvery) {
			asking, done := context.WithTimeout(ctx, callTimeout)
			err := r.pingEngine(asking)
			done()
			if err != nil {
				cancel(err)
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

// Try checks that the sandbox works. It loads an empty test image, starts a container in it, and removes both. Roots
// never lists that image. The error is ctx's, or wraps sandbox.ErrUnavailable.
func (r *Runner) Try(ctx context.Context) error {
	if err := r.enter(); err != nil {
		return err
	}
	defer r.running.Done()
	r.trying.Lock()
	defer r.trying.Unlock()
	if err := r.checkDisk(); err != nil {
		return err
	}
	id, err := r.load(ctx, trialImage(r.config.Owner), r.trialTag())
	if err == nil {
		err = r.tryIn(ctx, imageFacts{id: id})
	}
	return selftest.Blame(ctx, errors.Join(err, r.dropTrial(ctx)))
}

// tryIn starts a container in an image, and returns when the container is removed.
func (r *Runner) tryIn(ctx context.Context, facts imageFacts) error {
	empty := filepath.Join(r.config.ScratchDir, "empty")
	if err := os.MkdirAll(empty, 0o755); err != nil {
		return err
	}
	s := selftest.Spec(empty)
	taken, shown, err := r.shown.For(s)
	if err != nil {
		return err
	}
	course, p := container.NewCourse(s, time.Now()), r.newProcess()
	defer course.Log.End()
	var res sandbox.Result
	err = r.prepare(ctx, s, facts, shown, p, container.Order(s, taken), course)
	if err == nil {
		err = p.start(ctx)
	}
	if err == nil {
		res, err = p.follow(ctx)
	}
	if err == nil {
		err = selftest.Check(res)
	}
	removing, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	return errors.Join(err, r.remove(removing, p.container), p.end())
}

// trialTag returns the tag of the tiny image that the runner loads to test the Docker engine.
func (r *Runner) trialTag() string { return repository(r.config.Owner) + ":trial" }

// dropTrial removes the test image that Try loads, if the engine has it. If that fails, the next Try or the next Runner
// removes it.
func (r *Runner) dropTrial(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	if err := r.untag(ctx, r.trialTag()); err != nil {
		return fmt.Errorf("removing the trial's image: %w", err)
	}
	return nil
}

// trialImage returns an image with one empty file. The file is named after the owner, so that no two runners share the image.
func trialImage(owner string) sandbox.Image {
	var layer bytes.Buffer
	tw := tar.NewWriter(&layer)
	// Neither call can fail: the header is valid, and a buffer takes everything.
	_ = tw.WriteHeader(&tar.Header{Name: digest.FromString(owner).Encoded(), Mode: 0o644})
	_ = tw.Close()
	return imageOf(sandbox.Layer{
		DiffID: digest.FromBytes(layer.Bytes()), Size: int64(layer.Len()),
		Open: func(context.Context) (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(layer.Bytes())), nil },
	})
}
