package docker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strconv"
	"strings"

	"gavel/sandbox"
	"gavel/sandbox/container"
	"gavel/sandbox/rootfs"
)

// load sends an image to the engine under a tag, checks that the engine loaded the right one, and returns the engine's id.
func (r *Runner) load(ctx context.Context, img sandbox.Image, tag string) (id string, _ error) {
	loading, stop := r.whileAnswering(ctx)
	defer stop()
	read, write := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := rootfs.WriteDockerArchiveAs(loading, write, img, tag)
		write.CloseWithError(err)
		written <- err
	}()
	loadErr := r.send(loading, read)
	read.CloseWithError(errLoaded)
	switch err := <-written; {
	case errors.Is(err, sandbox.ErrRefused):
		return "", err // the engine only knows that the archive ended early
	case loading.Err() != nil:
		return "", cmp.Or(ctx.Err(), context.Cause(loading))
	case loadErr != nil:
		return "", container.Unavailable(fmt.Errorf("loading image %s into the Docker engine: %w", tag, loadErr))
	case err != nil && !errors.Is(err, errLoaded):
		return "", container.Unavailable(fmt.Errorf("reading image %s: %w", tag, err))
	}
	found, err := r.engine.ImageInspect(loading, tag)
	if err != nil {
		return "", container.Unavailable(fmt.Errorf("looking for the image that was loaded: %w", err))
	}
	if found.ID != img.Root() && !r.containerd {
		err := fmt.Errorf("the Docker engine changed the config of image %s while loading it, so the image's id is now %s", tag, found.ID)
		return "", container.Unavailable(errors.Join(err, r.untag(loading, tag)))
	}
	return found.ID, nil
}

// errLoaded stops the writing of an archive when the engine reads no further.
var errLoaded = errors.New("the engine has stopped reading the archive")

// send sends an image archive to the engine's load API. The engine reports a failure in the body of its response.
func (r *Runner) send(ctx context.Context, archive io.Reader) error {
	// An engine that has restarted has cut the idle connections, and net/http cannot send a stream again.
	_ = r.engine.Close() // it closes only those connections, and never fails
	answer, err := r.engine.ImageLoad(ctx, archive)
	if err != nil {
		return err
	}
	defer answer.Close()
	for words := json.NewDecoder(answer); ; {
		var word struct{ Error string }
		err := words.Decode(&word)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("reading the engine's answer: %w", err)
		case word.Error != "":
			return errors.New(word.Error)
		}
	}
}

// imageOf returns an image with the given layers and an empty config, for this machine's architecture.
func imageOf(layers ...sandbox.Layer) sandbox.Image {
	const config = `{"architecture":%q,"os":"linux","created":"1970-01-01T00:00:00Z","config":{},"rootfs":{"type":"layers","diff_ids":[%s]}}`
	var ids []string
	for _, l := range layers {
		ids = append(ids, strconv.Quote(l.DiffID.String()))
	}
	return sandbox.Image{Config: fmt.Appendf(nil, config, runtime.GOARCH, strings.Join(ids, ",")), Layers: layers}
}

// archiveBytes returns the size of an image's layers as archives.
func archiveBytes(img sandbox.Image) (size int64) {
	for _, l := range img.Layers {
		size += max(l.Size, 0)
	}
	return size
}
