package images

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-containerregistry/pkg/registry"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/internal/reapi/platform"
	"gavel/internal/testkit/imagetest"
	"gavel/verify/attest"
)

var (
	finderAlice, finderBob, admin, member = [32]byte{1}, [32]byte{2}, [32]byte{3}, [32]byte{4}
	// engines is an image that only a worker has, and unknown one that nobody has.
	engines, unknown = "sha256:" + strings.Repeat("e", 64), "sha256:" + strings.Repeat("0", 64)
)

type rig struct {
	*testing.T
	*Finder
}

func newRig(t *testing.T) rig {
	r, dir := rig{T: t}, t.TempDir()
	list, err := Open(dir)
	r.check(err)
	blobs, err := disk.Open(filepath.Join(dir, "blobs"), disk.Options{Cache: true})
	r.check(err)
	r.Finder = NewFinder(FinderConfig{
		Registry: list, Blobs: blobs, TempDir: list.TempDir(), Log: slog.New(slog.DiscardHandler),
		IsAdmin: func(id [32]byte) bool { return id == admin }, Offered: func(root string) bool { return root == engines },
		NameOf: func(id [32]byte) string { return fmt.Sprint("account-", id[0]) },
	})
	list.IsMember = func(id [32]byte) bool { return id == admin || id == member }
	r.limits.tagLasts, r.limits.failLasts, r.limits.lookUpWait = time.Hour, time.Hour, time.Hour // see age
	t.Cleanup(func() { r.Close(); blobs.Close() })
	return r
}

// pulling returns a farm that may pull from below team/ of a registry.
func pulling(t *testing.T) (rig, *imagetest.Registry) {
	from := imagetest.Serve(t, registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	r := newRig(t)
	r.check(r.Registry.Allow(t.Context(), from.Host+"/team", false))
	return r, from
}

func (r rig) check(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// age makes the outcomes of all pulls too old.
func (r rig) age() {
	r.pulls.mu.Lock()
	defer r.pulls.mu.Unlock()
	for _, p := range r.pulls.ended.Values() {
		p.until = time.Now()
	}
}

// add adds an image as another coordinator would, and returns its root and the digest of its manifest.
func (r rig) add(name string, by [32]byte, variable string) (root, manifest string) {
	config := fmt.Appendf(nil, `{"config":{"Env":[%q]}}`, variable)
	img := &Image{Config: cas.Of(config)}
	img.Manifests = Manifests(img.Root(), [][]byte{fmt.Appendf(nil, `{"config":{"digest":%q}}`, img.Root())}, by)
	r.check(r.Registry.Put(r.Context(), name, img, by, by == admin, func() error { return r.Blobs.Put(r.Context(), img.Config, bytes.NewReader(config)) }))
	return img.Root(), img.Manifests[0].Digest
}

// finds checks what an execution and then a look-up in the cache find.
func (r rig) finds(account [32]byte, name, root string) {
	r.Helper()
	for _, find := range []func(context.Context, [32]byte, string) (platform.Image, error){r.Find, r.Known} {
		if got, err := find(r.Context(), account, name); err != nil || got.Root != root {
			r.Fatalf("%s is %+v, %v; want %s", name, got, err, root)
		}
	}
}

func (r rig) refuses(name string, code codes.Code, says ...string) {
	r.Helper()
	_, err := r.Find(r.Context(), finderAlice, name)
	if status.Code(err) != code || slices.ContainsFunc(says, func(s string) bool { return !strings.Contains(err.Error(), s) }) {
		r.Fatalf("%s: %v; want %v and %q", name, err, code, says)
	}
}

func TestUsualNames(t *testing.T) {
	r := newRig(t)
	root, manifest := r.add("tools:1", member, "CC=cc -D=1")
	latest, _ := r.add("library/base", member, "A=1")
	hosted, _ := r.add("registry.example:5000/a__b/c:V1_rc", member, "A=2")
	for name, want := range map[string]string{
		"docker://tools:1": root, "tools:1": root, "library/tools:1": root, "docker://tools@" + manifest: root, "tools:2@" + manifest: root,
		"docker://" + root: root, "docker://Any Name@" + root: root, "docker://" + manifest: root, "base": latest, "docker://base:latest": latest,
		"docker://REGISTRY.example:5000/a__b/c:V1_rc": hosted, "docker://" + unknown: unknown, "docker://tools@" + engines: engines,
	} {
		r.finds(finderBob, name, want)
	}
	if got, _ := r.Find(t.Context(), finderBob, "tools:1"); got.Bytes == 0 || !slices.Equal(got.Env, []attest.EnvVar{{Name: "CC", Value: "cc -D=1"}}) {
		t.Errorf("found %+v", got)
	}
	r.refuses("docker://tools", codes.FailedPrecondition, "gavel image add tools docker://")
	r.refuses("docker://registry.example/tools:1", codes.FailedPrecondition,
		"`gavel image add registry.example/tools:1 docker://registry.example/tools:1`", "`gavel image allow registry.example`")
	r.refuses("registry.example/tools:1@"+unknown, codes.FailedPrecondition, "`gavel image add registry.example/tools:sha256-000000000000 docker://registry.example/tools@"+unknown+"`")
	r.refuses("docker://tools@sha256:12", codes.InvalidArgument, "64")
	added, _ := r.add("tools", finderAlice, "A=3")
	r.finds(finderAlice, "docker://tools", added) // no refusal is remembered
}

func TestANameThatMovesElsewhereIsSeenAfterAMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		old, _ := r.add("tools:1", member, "A=1")
		r.finds(finderBob, "tools:1", old)
		moved, _ := r.add("tools:1", member, "A=2")
		r.finds(finderBob, "tools:1", old)
		time.Sleep(platform.ImagesRemembered)
		r.finds(finderBob, "tools:1", moved)
	})
}

// hold makes the registry wait before it sends a blob. reached is closed when it first waits.
func hold(from *imagetest.Registry, blob string) (reached chan struct{}, release func()) {
	reached, free := make(chan struct{}), make(chan struct{})
	first := sync.OnceFunc(func() { close(reached) })
	from.Intercept(func(_ http.ResponseWriter, q *http.Request) bool {
		if strings.HasSuffix(q.URL.Path, blob) {
			first()
			select {
			case <-free:
			case <-q.Context().Done():
			}
		}
		return false
	})
	return reached, func() { close(free) }
}

func TestOnePullServesAllAndOutlivesItsClient(t *testing.T) {
	r, from := pulling(t)
	img, name := from.Push("team/tools:1", []byte("layer"), "A=1"), "docker://"+from.Host+"/team/tools:1"
	if _, err := r.Known(t.Context(), finderAlice, name); status.Code(err) != codes.FailedPrecondition || from.Requests("") > 0 {
		t.Fatalf("a look-up: %v, after %d requests", err, from.Requests(""))
	}
	reached, release := hold(from, img.Layer)
	leaving, leave := context.WithCancel(t.Context())
	go func() { <-reached; leave() }()
	if _, err := r.Find(leaving, finderAlice, name); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	for range 200 {
		all.Go(func() {
			if got, err := r.Find(t.Context(), finderBob, name); err != nil || got.Root != img.Config || len(got.Env) != 1 {
				t.Errorf("%+v, %v", got, err)
			}
		})
	}
	release()
	all.Wait()
	before := from.Requests("")
	for _, same := range []string{name, "other@" + img.Index, "other@" + img.Manifest} {
		r.finds(finderAlice, same, img.Config)
	}
	if left, _ := os.ReadDir(r.FinderConfig.TempDir); from.Requests(img.Layer) != 1 || from.Requests("") != before || len(left) > 0 {
		t.Errorf("%d downloads, %d later requests, and %v is left", from.Requests(img.Layer), from.Requests("")-before, left)
	}
}

func TestAPulledTagFollowsItsRegistry(t *testing.T) {
	r, from := pulling(t)
	old, name := from.Push("team/tools:1", []byte("old")), from.Host+"/team/tools:1"
	r.finds(finderAlice, name, old.Config)
	r.age()
	r.finds(finderAlice, name, old.Config)
	if from.Requests(old.Layer) != 1 || from.Requests("HEAD") != 2 {
		t.Errorf("a tag that stays costs %d downloads and %d questions", from.Requests(old.Layer), from.Requests("HEAD"))
	}
	moved := from.Push("team/tools:1", []byte("new"))
	r.finds(finderAlice, name, old.Config)
	r.age()
	_, release := hold(from, moved.Layer)
	if got, err := r.Known(t.Context(), finderAlice, name); err == nil {
		t.Errorf("while the new image is pulled, the cache gets %+v", got)
	}
	release()
	r.finds(finderAlice, name, moved.Config)

	r.age()
	from.Intercept(func(w http.ResponseWriter, _ *http.Request) bool { w.WriteHeader(http.StatusForbidden); return true })
	r.finds(finderAlice, name, moved.Config)

	r.age()
	r.check(r.Registry.Allow(t.Context(), from.Host+"/team", true))
	r.Changed()
	before := from.Requests("")
	r.finds(finderAlice, name, moved.Config)
	r.refuses(from.Host+"/team/tools:2", codes.FailedPrecondition, "gavel image allow "+from.Host)
	if from.Requests("") != before {
		t.Error("a registry is asked that is no longer allowed")
	}
}

func TestARemovedImageIsPulledAgain(t *testing.T) {
	r, from := pulling(t)
	img, name := from.Push("team/tools:1", []byte("layer")), from.Host+"/team/tools:1"
	r.finds(finderAlice, name, img.Config)
	_, err := r.Registry.Unname(t.Context(), name, finderAlice, false)
	r.check(err)
	records, _ := filepath.Glob(filepath.Join(filepath.Dir(r.FinderConfig.TempDir), "records", "*"))
	r.check(os.Chtimes(records[0], time.Unix(1, 0), time.Unix(1, 0))) // its last use
	gone, err := r.Registry.Collect(t.Context(), Collection{
		Unwanted: func() (func(*Image) bool, error) {
			return func(i *Image) bool { return i.AddedBy == finderAlice }, nil
		},
		Sweep: func(_, _ map[string]bool) error { return nil },
	})
	r.Changed()
	if err != nil || len(gone) != 1 {
		t.Fatalf("collected %v, %v", gone, err)
	}
	r.finds(finderAlice, name, img.Config)
	if from.Requests(img.Layer) != 2 {
		t.Errorf("%d downloads", from.Requests(img.Layer))
	}
}

func TestOnlyAllowedRepositoriesAreAsked(t *testing.T) {
	r, from := pulling(t)
	for _, path := range []string{"/other/tools", "/teams/tools"} {
		r.refuses(from.Host+path, codes.FailedPrecondition, "gavel image allow")
	}
	r.refuses(from.Host+"/team/../other/tools", codes.InvalidArgument)
	r.refuses(from.Host+"/team/../other/tools@"+unknown, codes.FailedPrecondition, "gavel image add NAME SOURCE")
	if from.Requests("") > 0 {
		t.Errorf("%d requests", from.Requests(""))
	}
}

func TestNoAccountReplacesAnAllowedImageForOthers(t *testing.T) {
	r, from := pulling(t)
	img, name := from.Push("team/tools:1", []byte("layer")), from.Host+"/team/tools:1"
	own, _ := r.add(name, finderBob, "A=1")
	r.finds(finderAlice, name, img.Config)
	r.finds(finderBob, name, own)
	admins, _ := r.add(name, admin, "A=2")
	r.Changed()
	r.finds(finderAlice, name, admins)
}

func TestAFailedPullNamesItsCauseAndIsRemembered(t *testing.T) {
	r, from := pulling(t)
	name := from.Host + "/team/tools:1"
	r.refuses(name, codes.FailedPrecondition, "does not have this image", "gavel image add "+name+" docker://"+name)
	img, before := from.Push("team/tools:1", []byte("layer")), from.Requests("")
	r.refuses(name, codes.FailedPrecondition, "does not have this image")
	if from.Requests("") != before {
		t.Error("the registry is asked again at once")
	}
	r.age()
	r.finds(finderAlice, name, img.Config)
}

func TestAPullByDigestIsVerified(t *testing.T) {
	r, from := pulling(t)
	img := from.Push("team/tools:1", []byte("layer"))
	name := from.Host + "/team/tools@" + img.Index
	for _, part := range []string{img.Index, img.Manifest, img.Config, img.Layer} {
		from.Intercept(func(w http.ResponseWriter, q *http.Request) bool {
			if strings.HasSuffix(q.URL.Path, part) {
				fmt.Fprint(w, "other")
			}
			return strings.HasSuffix(q.URL.Path, part)
		})
		r.refuses(name, codes.FailedPrecondition, "cannot pull", part)
		if all, err := r.Registry.List(); err != nil || len(all) > 0 {
			t.Fatalf("the farm has %v, %v", all, err)
		}
		r.age()
	}
	from.Intercept(nil)
	r.finds(finderAlice, name, img.Config)
}

func TestPullsAreBounded(t *testing.T) {
	t.Run("size", func(t *testing.T) {
		r, from := pulling(t)
		r.limits.bytes = 1000
		from.Push("team/tools:1", make([]byte, 1001))
		r.refuses(from.Host+"/team/tools:1", codes.FailedPrecondition, "1001 bytes", "1000")
	})
	t.Run("time", func(t *testing.T) {
		r, from := pulling(t)
		r.limits.time = 50 * time.Millisecond
		hold(from, from.Push("team/tools:1", []byte("layer")).Layer)
		r.refuses(from.Host+"/team/tools:1", codes.FailedPrecondition, "longer than 50ms")
	})
	t.Run("number", func(t *testing.T) {
		r, from := pulling(t)
		r.limits.perAccount = 1
		reached, _ := hold(from, from.Push("team/tools:1", []byte("layer")).Layer)
		ended := make(chan error)
		go func() { _, err := r.Find(t.Context(), finderAlice, from.Host+"/team/tools:1"); ended <- err }()
		<-reached
		r.refuses(from.Host+"/team/tools:2", codes.ResourceExhausted, "1 of them for this account")
		r.Close()
		if status.Code(<-ended) != codes.Unavailable {
			t.Error("a client cannot try another coordinator")
		}
	})
}

func TestAPullUsesTheCoordinatorsCredentials(t *testing.T) {
	r, from := pulling(t)
	img, name := from.Push("team/tools:1", []byte("layer")), from.Host+"/team/tools:1"
	from.Intercept(func(w http.ResponseWriter, q *http.Request) bool {
		if user, word, _ := q.BasicAuth(); user == "farm" && word == "word" {
			return false
		}
		w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
		w.WriteHeader(http.StatusUnauthorized)
		return true
	})
	r.refuses(name, codes.FailedPrecondition, "refuses access")
	login := fmt.Appendf(nil, `{"auths":{%q:{"auth":%q}}}`, from.Host, base64.StdEncoding.EncodeToString([]byte("farm:word")))
	r.check(os.WriteFile(filepath.Join(os.Getenv("DOCKER_CONFIG"), "config.json"), login, 0o600))
	r.age()
	r.finds(finderAlice, name, img.Config)
}
