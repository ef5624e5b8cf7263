//go:build linux

package docker

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/client"

	"gavel/internal/testkit/containertest"
	"gavel/internal/testkit/sandboxtest"
	"gavel/sandbox"
	"gavel/sandbox/container"
	"gavel/sandbox/rootfs"
)

// unique returns an image that no engine has yet.
func unique(t *testing.T, word string) sandbox.Image {
	t.Helper()
	e := sandboxtest.Entry{Name: "of-this-test", Content: word + "\n"}
	f := sandboxtest.Entry{Name: "only-here", Content: container.NewRunID()}
	return containertest.Busybox(t, e, f)
}

// take makes the runner take an image, and removes the image when the test ends.
func take(t *testing.T, r *Runner, img sandbox.Image) string {
	t.Helper()
	root, err := r.TakeImage(context.Background(), img)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		r.dropSpare()
		r.removals.Wait() // an image cannot be removed while a container uses it
		if err := r.untag(context.Background(), r.tag(root)); err != nil {
			t.Error(err)
		}
	})
	return root
}

// engineID returns the id that the engine gives an image when a runner takes it.
func engineID(img sandbox.Image) string { return imageOf(img.Layers...).Root() }

// tags returns the tags of an image that the engine has, by its id or by one of these tags.
func tags(t *testing.T, r *Runner, image string) []string {
	t.Helper()
	found, err := r.engine.ImageInspect(context.Background(), image)
	if cerrdefs.IsNotFound(err) {
		return nil
	}
	if err != nil {
		t.Fatal(err)
	}
	return found.RepoTags
}

// once returns an image whose layers can be read only once.
func once(t *testing.T, img sandbox.Image) sandbox.Image {
	for i, l := range img.Layers {
		opened := false
		img.Layers[i].Open = func(ctx context.Context) (io.ReadCloser, error) {
			if opened {
				t.Error("the image was loaded again")
			}
			opened = true
			return l.Open(ctx)
		}
	}
	return img
}

func TestTakeImage(t *testing.T) {
	needEngine(t)
	r := newRunner(t)
	closing(t, r)
	img := once(t, unique(t, "hello"))
	root := take(t, r, img)
	if again, err := r.TakeImage(context.Background(), img); again != root || root != img.Root() || err != nil {
		t.Errorf("took %s as %s and %s, %v", img.Root(), root, again, err)
	}
	if roots, err := r.Roots(context.Background()); !slices.Contains(roots, root) || err != nil {
		t.Errorf("%s is not among %q, %v", root, roots, err)
	}
	// The image has one tag of this owner, so that docker image prune keeps it, and others
	// know who took it.
	if got := tags(t, r, engineID(img)); !slices.Equal(got, []string{r.tag(root)}) {
		t.Errorf("tags %q", got)
	}
	s, log := shell(t, root, "cat /of-this-test; ls /")
	if res := mustRun(t, r, s); res.ExitCode != 0 || !strings.HasPrefix(log.String(), "hello\n") {
		t.Errorf("%+v, log %q", res, log)
	}
}

// If two owners take the same image, it stays until both have removed it.
func TestTwoOwnersTakeOneImage(t *testing.T) {
	needEngine(t)
	a, b := newRunner(t), newRunner(t)
	closing(t, a)
	closing(t, b)
	img := once(t, unique(t, "shared"))
	root := take(t, a, img)
	take(t, b, img)
	if err := a.untag(context.Background(), a.tag(root)); err != nil {
		t.Fatal(err)
	}
	if got := tags(t, b, engineID(img)); !slices.Equal(got, []string{b.tag(root)}) {
		t.Errorf("tags %q", got)
	}
	if _, err := a.TakeImage(context.Background(), sandbox.Image{Config: []byte("{}")}); !errors.Is(err, sandbox.ErrRefused) {
		t.Errorf("error %v of an image without a platform", err)
	}
}

func TestImagesMakeRoom(t *testing.T) {
	needEngine(t)
	probe := newRunner(t)
	closing(t, probe)
	theirs := take(t, probe, unique(t, "another owner's"))
	size, err := probe.engine.ImageInspect(context.Background(), probe.tag(theirs))
	if err != nil {
		t.Fatal(err)
	}
	r := newRunner(t, func(c *Config) { c.ImageBytes = 3*size.Size + size.Size/2 })
	closing(t, r)
	first, second, third := take(t, r, unique(t, "1")), take(t, r, unique(t, "2")), take(t, r, unique(t, "3"))
	s, log := shell(t, first, "echo ready; while :; do sleep 1; done")
	seen := newSignal("ready")
	s.Log = seen
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() {
		_, err := r.Run(ctx, s)
		ended <- err
	}()
	<-seen.seen
	fourth := take(t, r, unique(t, "4"))
	fifth := take(t, r, unique(t, "5"))
	for root, stays := range map[string]bool{first: true, second: false, third: false, fourth: true, fifth: true, theirs: true} {
		if has := tags(t, r, r.tag(root)) != nil || tags(t, r, probe.tag(root)) != nil; has != stays {
			t.Errorf("%s is there: %v, want %v", root, has, stays)
		}
	}
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("%v\n%s", err, log)
	}
	s, _ = shell(t, second, "true")
	if _, err := r.Run(context.Background(), s); !errors.Is(err, sandbox.ErrRefused) {
		t.Errorf("error %v of an image that was let go", err)
	}
	small := newRunner(t, func(c *Config) { c.ImageBytes = 1000 })
	closing(t, small)
	if _, err := small.TakeImage(context.Background(), unique(t, "large")); !errors.Is(err, sandbox.ErrUnavailable) || !strings.Contains(err.Error(), "keeps at most 1000") {
		t.Errorf("error %v", err)
	}
}

// If a layer does not match its digest, nothing may be left in the engine.
func TestTakingAnImageWithAWrongLayer(t *testing.T) {
	needEngine(t)
	r := newRunner(t)
	closing(t, r)
	img := unique(t, "x")
	img.Layers[0].Open = func(context.Context) (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(make([]byte, img.Layers[0].Size))), nil
	}
	if _, err := r.TakeImage(context.Background(), img); !errors.Is(err, sandbox.ErrRefused) {
		t.Errorf("error %v, want a refusal", err)
	}
	if got := tags(t, r, engineID(img)); got != nil {
		t.Errorf("it is there, with tags %q", got)
	}
	broken := errors.New("the store is gone")
	img.Layers[0].Open = func(context.Context) (io.ReadCloser, error) { return nil, broken }
	if _, err := r.TakeImage(context.Background(), img); errors.Is(err, sandbox.ErrRefused) || !errors.Is(err, broken) {
		t.Errorf("error %v, want the store's", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	img.Layers[0].Open = func(context.Context) (io.ReadCloser, error) { cancel(); return nil, ctx.Err() }
	if _, err := r.TakeImage(ctx, img); !errors.Is(err, context.Canceled) {
		t.Errorf("error %v, want the context's", err)
	}
}

// If a worker of an earlier release was killed between loading and tagging an image, nobody would
// remove that image. So the next worker that needs it takes it as its own.
func TestLoadedImageIsAdopted(t *testing.T) {
	needEngine(t)
	before := newRunner(t)
	closing(t, before)
	img := unique(t, "orphan")
	if _, err := before.load(context.Background(), img, rootfs.DockerTag(img.Root())); err != nil {
		t.Fatal(err)
	}
	if got := tags(t, before, img.Root()); !slices.Equal(got, []string{rootfs.DockerTag(img.Root())}) {
		t.Fatalf("tags %q", got)
	}
	next := newRunner(t)
	closing(t, next)
	take(t, next, img)
	if got := tags(t, next, img.Root()); !slices.Equal(got, []string{next.tag(img.Root())}) {
		t.Errorf("tags %q", got)
	}
}

// Earlier, a build on a person's own machine left its image, hundreds of megabytes, in the
// engine, under an owner that never came back.
func TestImagesAreDroppedWhenAskedFor(t *testing.T) {
	needEngine(t)
	other := newRunner(t)
	closing(t, other)
	r := newRunner(t, func(c *Config) { c.DropImages = true })
	alone, shared := unique(t, "alone"), unique(t, "shared too")
	take(t, other, shared)
	for _, img := range []sandbox.Image{alone, shared} {
		if _, err := r.TakeImage(context.Background(), img); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	if got := tags(t, other, engineID(alone)); got != nil {
		t.Errorf("an image is left, as %q", got)
	}
	if got := tags(t, other, engineID(shared)); !slices.Equal(got, []string{other.tag(shared.Root())}) {
		t.Errorf("another owner's image has the tags %q", got)
	}
}

// A worker may list an image that only a rebuild has tagged.
func TestAnImageThatAnotherOwnerUsesIsNotDropped(t *testing.T) {
	needEngine(t)
	worker := newRunner(t)
	closing(t, worker)
	r := newRunner(t, func(c *Config) { c.DropImages = true })
	usedImage, unusedImage := unique(t, "used"), unique(t, "unused")
	take(t, r, usedImage)
	take(t, r, unusedImage)
	used, unused := engineID(usedImage), engineID(unusedImage)
	t.Cleanup(func() {
		worker.dropSpare()
		worker.removals.Wait()
	})
	worker.config.Images = used
	s, _ := shell(t, used, "true")
	mustRun(t, worker, s)
	waiting(t, worker) // the spare uses the image
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	if got := tags(t, worker, unused); got != nil {
		t.Errorf("the unused image is left, as %q", got)
	}
	s, log := shell(t, used, "cat /of-this-test")
	if res := mustRun(t, worker, s); res.ExitCode != 0 || log.String() != "used\n" {
		t.Errorf("%+v, log %q", res, log)
	}
}

// An image that a person has loaded becomes usable when the farm has it too, and outlives the runner's tag.
func TestTakingAnImageThatWasThereAlready(t *testing.T) {
	needEngine(t)
	for name, tagged := range map[string]bool{"with a tag": true, "without a tag": false} {
		t.Run(name, func(t *testing.T) {
			person, r, img := newRunner(t), newRunner(t, func(c *Config) { c.DropImages = true }), unique(t, "a person's")
			closing(t, person)
			closing(t, r)
			tag := "gavel-test:" + container.NewRunID()
			if _, err := person.load(t.Context(), img, tag); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() {
				person.engine.ImageRemove(context.Background(), img.Root(), client.ImageRemoveOptions{Force: true})
			})
			if !tagged { // the tag moves to another image
				_, err := person.engine.ImageTag(t.Context(), client.ImageTagOptions{Source: busybox, Target: tag})
				if err := errors.Join(err, person.untag(t.Context(), tag)); err != nil {
					t.Fatal(err)
				}
			}
			onlyConfig := sandbox.Image{Config: img.Config, Layers: slices.Clone(img.Layers)}
			onlyConfig.Layers[0].Open = func(context.Context) (io.ReadCloser, error) { return nil, io.ErrUnexpectedEOF }
			if _, err := r.TakeImage(t.Context(), onlyConfig); err == nil {
				t.Error("the image was taken without its layers")
			}
			s, _ := shell(t, img.Root(), "true")
			if _, err := r.Run(t.Context(), s); !errors.Is(err, sandbox.ErrRefused) {
				t.Errorf("before it is taken: %v", err)
			}
			if _, err := r.TakeImage(t.Context(), img); err != nil || !slices.Contains(tags(t, r, engineID(img)), r.tag(img.Root())) {
				t.Errorf("tags %q, %v", tags(t, r, engineID(img)), err)
			}
			mustRun(t, r, s)
			if err := r.Close(); err != nil {
				t.Fatal(err)
			}
			if found, err := person.engine.ImageInspect(t.Context(), img.Root()); err != nil || slices.Contains(found.RepoTags, r.tag(img.Root())) {
				t.Errorf("the person's image is left with the tags %q, %v", found.RepoTags, err)
			}
		})
	}
}
