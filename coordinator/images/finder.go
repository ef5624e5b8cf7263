package images

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/internal/base/caches"
	"gavel/internal/ociimage"
	"gavel/internal/reapi/platform"
)

// A Finder resolves the image name that a client gives to one of the farm's images. It pulls missing images, but only
// from registries that the admin allows. It never unpacks an image. A digest resolves only to the image that the
// digested bytes refer to. Clients that wait for the same image share one pull per coordinator.

// FinderConfig holds the arguments of New.
type FinderConfig struct {
	Registry *Registry
	Blobs    cas.Store // of the images
	TempDir  string    // for layers during a pull; created if necessary
	// IsAdmin reports whether an account is the admin's.
	IsAdmin func(account [32]byte) bool
	// NameOf returns the name of an account.
	NameOf func(account [32]byte) string
	// Offered reports whether a worker has an image of its own with this digest.
	Offered func(root string) bool
	Log     *slog.Logger
}

// Finder finds images. It is safe for concurrent use.
type Finder struct {
	FinderConfig
	limits limits
	found  *caches.Recent[question, match]
	pulls  pulls
}

type question struct {
	account [32]byte
	name    string
	strict  bool // it fails if the other coordinators cannot be asked
}

// match is the result of looking up an image name in the farm's store.
type match struct {
	platform.Image      // without Root if it has nothing
	pulls          bool // the registry has the last word: the image is missing, or its tag was pulled
}

// NewFinder returns a Finder. The caller must close it.
func NewFinder(c FinderConfig) *Finder {
	f := &Finder{FinderConfig: c, limits: usualLimits, found: caches.NewRecent[question, match](platform.ImagesRemembered)}
	f.pulls.init()
	return f
}

// Changed clears the Finder's caches after an image name or the list of registries was changed at this coordinator.
// Changes at other coordinators are noticed after platform.ImagesRemembered.
func (f *Finder) Changed() {
	f.found.Forget()
	f.pulls.forgetFailures()
}

// Find resolves an image name for an account, as platform.Images requires. If the image must be pulled, Find waits for
// the pull. The pull continues even if ctx ends.
func (f *Finder) Find(ctx context.Context, account [32]byte, name string) (platform.Image, error) {
	ref, m, err := f.match(ctx, question{account, name, true})
	if err != nil || !m.pulls {
		return m.Image, err
	}
	p, err := f.pull(ref, account, m.Root)
	if err != nil && m.Root != "" {
		return m.Image, nil
	}
	if err != nil {
		return platform.Image{}, err
	}
	select {
	case <-p.done:
		return p.image, p.err
	case <-ctx.Done():
		return platform.Image{}, ctx.Err()
	}
}

// Known is like Find, for look-ups in the action cache. It works without other coordinators, never pulls an unknown
// image, and never waits for a download. It does ask the registry again about a tag that was pulled before. Otherwise a
// fully cached build would never notice that the tag has moved.
func (f *Finder) Known(ctx context.Context, account [32]byte, name string) (platform.Image, error) {
	ref, m, err := f.match(ctx, question{account, name, false})
	if err != nil || !m.pulls {
		return m.Image, err
	}
	if m.Root != "" {
		p, err := f.pull(ref, account, m.Root)
		if err != nil || !p.hasMoved(ctx, f.limits.lookUpWait) {
			return m.Image, nil
		}
		if p.ended() {
			return p.image, p.err
		}
	}
	return platform.Image{}, status.Errorf(codes.FailedPrecondition, "the farm has not pulled image %s yet", ref)
}

func (f *Finder) match(ctx context.Context, q question) (ociimage.Reference, match, error) {
	ref, err := platform.ImageReference(q.name)
	if err != nil {
		return ref, match{}, err
	}
	m, err := f.found.Get(ctx, q, func() (match, bool, error) {
		m, err := f.look(ctx, q, ref)
		return m, m.Bytes > 0, err // an image that was just added must be found at once
	})
	return ref, m, err
}

func (f *Finder) look(ctx context.Context, q question, ref ociimage.Reference) (m match, err error) {
	var found Stored
	if ref.Digest != "" { // no other coordinator can know better
		found.Image, _ = f.Registry.ByDigest(ref.Digest)
	}
	if found.Image == nil {
		if err := f.refresh(ctx, q.strict); err != nil {
			return m, err
		}
		switch found, err = f.Stored(q.account, ref); {
		case errors.Is(err, errOnlyStrangers):
			return m, status.Error(codes.FailedPrecondition, err.Error())
		case err != nil && !errors.Is(err, ErrNotFound):
			return m, err
		}
		m.pulls = found.pulls
	}
	switch {
	case found.Image != nil:
		m.Image, err = f.describe(ctx, found.Image)
		return m, err
	case ref.Name == "" || ref.Digest != "" && f.Offered(ref.Digest): // the submission is refused if workers lack it
		return match{Image: platform.Image{Root: ref.Digest}}, nil
	case m.pulls:
		return m, nil
	}
	return m, platform.NoImage(ref, true)
}

// refreshWait is how long a look-up in the cache waits for the other coordinators.
const refreshWait = time.Second

func (f *Finder) refresh(ctx context.Context, strict bool) error {
	if strict {
		return f.Registry.Refresh(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, refreshWait)
	defer cancel()
	_ = f.Registry.Refresh(ctx) // what this coordinator knows must do
	return nil
}

func (f *Finder) describe(ctx context.Context, img *Image) (platform.Image, error) {
	var config []byte
	r, err := f.Blobs.Open(ctx, img.Config)
	if err == nil {
		defer r.Close()
		config, err = io.ReadAll(r)
	}
	if errors.Is(err, cas.ErrNotFound) { // not wrapped, because the client cannot upload it as an input
		return platform.Image{}, status.Errorf(codes.FailedPrecondition, "the farm's store has lost the config of image %s: add the image again with gavel image add", img.Root())
	}
	if err != nil {
		return platform.Image{}, fmt.Errorf("reading the config of image %s: %w", img.Root(), err)
	}
	return platform.StoredImage(img.Root(), config, uint64(img.Bytes()))
}
