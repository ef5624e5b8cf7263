// Package storedaction reads actions with their commands, and images, from a farm's store by digest. It never builds or
// unpacks anything. Everything that it returns has been checked against its digest. A blob that exceeds the size limit
// for its kind is refused before it is read.
package storedaction

import (
	"context"
	"errors"
	"fmt"
	"io"

	"gavel/api/action"
	"gavel/cas"
	"gavel/sandbox"
)

// ErrRefused is wrapped by errors that mean that the stored data is invalid, as opposed to errors in reading it.
var ErrRefused = errors.New("the stored data cannot be used")

// Reader reads a small blob and checks its digest.
type Reader interface {
	Read(ctx context.Context, d cas.Digest) ([]byte, error)
}

// Action reads an action and its command.
func Action(ctx context.Context, from Reader, digest cas.Digest) (*action.Action, error) {
	raw, err := small(ctx, from, digest, cas.MaxActionBytes)
	if err != nil {
		return nil, fmt.Errorf("fetching the action: %w", err)
	}
	named, err := action.CommandDigest(raw)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRefused, err)
	}
	command, err := small(ctx, from, named, cas.MaxWideCommandBytes)
	if err != nil {
		return nil, fmt.Errorf("fetching the command: %w", err)
	}
	a, err := action.Decode(raw, command)
	if errors.Is(err, action.ErrMalformed) {
		err = fmt.Errorf("%w: %w", ErrRefused, err)
	}
	return a, err
}

func small(ctx context.Context, from Reader, d cas.Digest, limit int64) ([]byte, error) {
	if d.Size > limit {
		return nil, fmt.Errorf("%w: %s has %d bytes, but at most %d are allowed", ErrRefused, d, d.Size, limit)
	}
	return from.Read(ctx, d)
}

// Image returns an image whose config and uncompressed layers, oldest first, are in a store. It reads only the config.
// The sandbox checks the layers against that config.
func Image(ctx context.Context, from cas.Store, config cas.Digest, layers []cas.Digest) (sandbox.Image, error) {
	if config.Size > sandbox.MaxImageConfigBytes {
		return sandbox.Image{}, fmt.Errorf("%w: the image's config has %d bytes, but at most %d are allowed", ErrRefused, config.Size, sandbox.MaxImageConfigBytes)
	}
	r, err := from.Open(ctx, config)
	if err != nil {
		return sandbox.Image{}, err
	}
	defer r.Close()
	img := sandbox.Image{}
	if img.Config, err = io.ReadAll(r); err != nil {
		return sandbox.Image{}, err
	}
	for _, d := range layers {
		img.Layers = append(img.Layers, sandbox.Layer{
			DiffID: d.OCI(), Size: d.Size, Open: func(ctx context.Context) (io.ReadCloser, error) { return from.Open(ctx, d) },
		})
	}
	return img, nil
}
