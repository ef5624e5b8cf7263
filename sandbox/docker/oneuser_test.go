//go:build linux

package docker

import (
	"context"
	"errors"
	"os"
	"slices"
	"testing"

	"gavel/internal/testkit/sandboxtest"
	"gavel/sandbox"
)

var oneUser = sandbox.Profile{Number: 1, OneUser: true}

// withOneUser runs every command under the profile with one user.
type withOneUser struct{ *Runner }

func (r withOneUser) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	if s.Profile == (sandbox.Profile{}) {
		s.Profile = oneUser
	}
	return r.Runner.Run(ctx, s)
}

func oneUserKeepsContract(t *testing.T) {
	r := newRunner(t, func(c *Config) { c.DropImages = true })
	sandboxtest.Contract(t, sandboxtest.Config{
		New:             func(testing.TB) sandbox.Runner { return withOneUser{r} },
		Root:            stubborn,
		ForeignRoot:     sandbox.HostRoot,
		ForeignRootSays: "--sandbox native",
		Leftovers:       func(t testing.TB) []string { return leftovers(t, r) },
	})
}

func TestCopyForOneUser(t *testing.T) {
	needEngine(t)
	r := newRunner(t, func(c *Config) { c.DropImages = true })
	closing(t, r)
	root := take(t, r, unique(t, "copied"))
	owners := func(p sandbox.Profile, want string) {
		t.Helper()
		s, log := shell(t, root, "stat -c %u /of-this-test /tmp; chown 0 /build 2>&1; chown 65534:65534 /build")
		s.Profile = p
		if res := mustRun(t, r, s); res.ExitCode != 0 || log.String() != want {
			t.Errorf("profile %v: %+v, log %q, want %q", p, res, log, want)
		}
	}
	const one = "65534\n65534\nchown: /build: Invalid argument\n"
	owners(oneUser, one)
	waiting(t, r)
	owners(sandbox.Profile{Number: 1}, "0\n0\nchown: /build: Operation not permitted\n")
	owners(oneUser, one) // in the spare
	if roots, err := r.Roots(t.Context()); err != nil || len(roots) != 3 || !slices.Contains(roots, root) {
		t.Errorf("roots %q, %v; want the image and the two listed ones", roots, err)
	}
	if _, err := os.Stat(r.copyDir()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the copy's temporary files: %v", err)
	}

	// If the copy leaves the engine, one Run is refused before its command starts, and the next makes it again.
	noLeftovers(t, r)
	if err := r.untag(t.Context(), r.tag(imageName(root, oneUser))); err != nil {
		t.Fatal(err)
	}
	s, _ := shell(t, root, "true")
	s.Profile = oneUser
	if _, err := r.Run(t.Context(), s); !errors.Is(err, sandbox.ErrRefused) {
		t.Errorf("without the copy: %v", err)
	}
	owners(oneUser, one)
}

// A copy is an archive with headers, so it is larger than the engine says its original is.
func TestCopyThatTurnsOutTooLargeIsMadeOnce(t *testing.T) {
	needEngine(t)
	r := newRunner(t, func(c *Config) { c.DropImages = true })
	closing(t, r)
	root := take(t, r, unique(t, "too large"))
	original, err := r.engine.ImageInspect(t.Context(), r.tag(root))
	if err != nil {
		t.Fatal(err)
	}
	r.config.ImageBytes = 2 * original.Size
	if err := r.PrepareImage(t.Context(), root, oneUser); !errors.Is(err, errCopyTooLarge) {
		t.Fatal(err)
	}
	if err := os.WriteFile(r.copyDir(), nil, 0o600); err != nil { // another copy would fail
		t.Fatal(err)
	}
	defer os.Remove(r.copyDir())
	if err := r.PrepareImage(t.Context(), root, oneUser); !errors.Is(err, errCopyTooLarge) {
		t.Errorf("the second time: %v", err)
	}
}
