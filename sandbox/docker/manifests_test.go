package docker

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/moby/moby/api/types/image"
	"github.com/opencontainers/go-digest"

	"gavel/internal/base/caches"
	"gavel/internal/testkit/sandboxtest"
	"gavel/sandbox"
)

// manifestEngine answers calls about images like an engine that keeps them in containerd.
// There, an image's id is the digest of its manifest, not of its config.
type manifestEngine struct {
	mu    sync.Mutex
	tags  map[string]string // id by tag
	loads int
	fails string // the error that loading returns
}

func startManifestEngine(t *testing.T) (*manifestEngine, *Runner) {
	t.Helper()
	e := &manifestEngine{tags: map[string]string{}}
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: e.handler()}
	go server.Serve(l)
	t.Cleanup(func() { server.Close() })
	client, err := connect("unix://" + socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	images := caches.NewLRU[string, imageFacts](maxImages)
	return e, &Runner{
		engine: client, config: Config{Owner: "me"}, containerd: true, images: images, uses: map[string]int64{},
		users: map[string]int{}, takes: make(chan struct{}, 1),
	}
}

func (e *manifestEngine) handler() http.Handler {
	m := http.NewServeMux()
	m.HandleFunc("/_ping", func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Api-Version", "1.47") })
	m.HandleFunc("POST /{v}/images/load", e.load)
	m.HandleFunc("GET /{v}/images/json", e.list)
	// Names contain slashes and colons, so the rest of the path is cut off here.
	m.HandleFunc("/{v}/images/{name...}", e.one)
	return m
}

func (e *manifestEngine) load(w http.ResponseWriter, r *http.Request) {
	e.mu.Lock()
	defer e.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	for tr := tar.NewReader(r.Body); ; {
		h, err := tr.Next()
		if err != nil {
			http.Error(w, `{"message":"half an archive"}`, http.StatusInternalServerError)
			return
		}
		if h.Name != "manifest.json" {
			continue
		}
		text, _ := io.ReadAll(tr)
		var manifest []struct{ RepoTags []string }
		if e.fails != "" || json.Unmarshal(text, &manifest) != nil {
			fmt.Fprintf(w, `{"stream":"Loading"}{"error":%q}`, e.fails)
			return
		}
		e.loads++
		for _, tag := range manifest[0].RepoTags {
			e.tags[tag] = digest.FromBytes(text).String()
		}
		fmt.Fprint(w, `{"stream":"Loaded"}`)
		return
	}
}

// held returns the tags by id.
func (e *manifestEngine) held() map[string][]string {
	held := map[string][]string{}
	for tag, id := range e.tags {
		held[id] = append(held[id], tag)
	}
	return held
}

func (e *manifestEngine) list(w http.ResponseWriter, r *http.Request) {
	e.mu.Lock()
	defer e.mu.Unlock()
	answer := []image.Summary{}
	for id, tags := range e.held() {
		slices.Sort(tags)
		answer = append(answer, image.Summary{ID: id, RepoTags: tags, Size: 1000})
	}
	json.NewEncoder(w).Encode(answer)
}

func (e *manifestEngine) one(w http.ResponseWriter, r *http.Request) {
	e.mu.Lock()
	defer e.mu.Unlock()
	name, verb := r.PathValue("name"), ""
	for _, v := range []string{"/json", "/tag"} {
		if cut, ok := strings.CutSuffix(name, v); ok {
			name, verb = cut, v
		}
	}
	id := e.tags[name]
	if e.held()[name] != nil {
		id = name
	}
	switch {
	case id == "":
		http.Error(w, `{"message":"no such image"}`, http.StatusNotFound)
	case r.Method == http.MethodDelete:
		delete(e.tags, name)
		fmt.Fprint(w, `[]`)
	case verb == "/tag":
		q := r.URL.Query()
		e.tags[strings.TrimPrefix(q.Get("repo"), "docker.io/")+":"+q.Get("tag")] = id
		w.WriteHeader(http.StatusCreated)
	case verb == "/json":
		json.NewEncoder(w).Encode(image.InspectResponse{ID: id, RepoTags: e.held()[id]})
	}
}

func smallImage(t *testing.T, word string) sandbox.Image {
	t.Helper()
	e := sandboxtest.Entry{Name: "word", Content: word}
	return sandboxtest.Image(t, sandboxtest.Archive(t, e))
}

// If the engine gives an image another id, the image must still be found by its name.
func TestImagesKeptByManifest(t *testing.T) {
	e, r := startManifestEngine(t)
	ctx := context.Background()
	img := smallImage(t, "x")
	for range 2 {
		if root, err := r.TakeImage(ctx, img); root != img.Root() || err != nil {
			t.Fatalf("%s, %v", root, err)
		}
	}
	e.tags["somebody:else"] = "sha256:" + strings.Repeat("1", 64)
	if e.loads != 1 || len(e.tags) != 2 || e.tags[r.tag(img.Root())] == "" {
		t.Errorf("loaded %d times, tags %v", e.loads, e.tags)
	}
	roots, err := r.Roots(ctx)
	want := []string{img.Root()}
	if err != nil || !slices.Equal(roots, want) {
		t.Errorf("roots %q, %v; want %q", roots, err, want)
	}
	facts, err := r.image(ctx, img.Root())
	if err != nil || facts.id != e.tags[r.tag(img.Root())] || facts.id == img.Root() {
		t.Errorf("%+v, %v", facts, err)
	}
	if _, err := r.image(ctx, smallImage(t, "other").Root()); !errors.Is(err, sandbox.ErrRefused) {
		t.Errorf("error %v of an image that is not there", err)
	}
}

// If an engine names images by their configs, but returns another config than it was given,
// TakeImage must fail.
func TestLoadedAsAnother(t *testing.T) {
	e, r := startManifestEngine(t)
	r.containerd = false
	if _, err := r.TakeImage(context.Background(), smallImage(t, "x")); !errors.Is(err, sandbox.ErrUnavailable) || !strings.Contains(err.Error(), "changed the config") {
		t.Errorf("error %v", err)
	}
	if len(e.tags) != 0 {
		t.Errorf("left %v", e.tags)
	}
	e.fails = "no space left on device"
	if _, err := r.TakeImage(context.Background(), smallImage(t, "x")); !errors.Is(err, sandbox.ErrUnavailable) || !strings.Contains(err.Error(), e.fails) {
		t.Errorf("error %v", err)
	}
}

// Of the images that this owner took, those go first that were not used for the longest
// time. Images of others stay.
func TestImagesAreLetGo(t *testing.T) {
	e, r := startManifestEngine(t)
	r.config.ImageBytes = 5000 // two of 1000, with room for an archive of 2560
	ctx := context.Background()
	theirs := repository("another") + ":" + strings.Repeat("2", 64)
	e.tags[theirs], e.tags["a:person"] = "sha256:"+strings.Repeat("2", 64), "sha256:"+strings.Repeat("3", 64)
	var roots []string
	for i := range 5 {
		root, err := r.TakeImage(ctx, smallImage(t, fmt.Sprint(i)))
		if err != nil {
			t.Fatal(err)
		}
		roots = append(roots, root)
		if i == 0 {
			defer r.use(root)()
		}
	}
	for i, stays := range []bool{true, false, false, true, true} {
		if has := e.tags[r.tag(roots[i])] != ""; has != stays {
			t.Errorf("image %d is there: %v, want %v", i, has, stays)
		}
	}
	if e.tags[theirs] == "" || e.tags["a:person"] == "" {
		t.Errorf("others' are gone: %v", e.tags)
	}
}

// Earlier, a worker offered every image of its engine, and a customer could read the files of a seller's private one.
func TestOnlyTakenAndListedImagesAreUsed(t *testing.T) {
	e, r := startManifestEngine(t)
	id := func(digit string) string { return "sha256:" + strings.Repeat(digit, 64) }
	private, listed, otherFarms, absent := id("1"), id("2"), id("3"), id("4")
	e.tags["a:private"], e.tags["a:listed"] = private, listed
	e.tags[repository("another")+":"+strings.Repeat("3", 64)] = otherFarms
	e.tags[r.trialTag()], e.tags[r.tag(id("5")+oneUserSuffix)] = id("6"), id("7")
	r.config.Images = listed + " " + absent
	if roots, err := r.Roots(t.Context()); err != nil || !slices.Equal(roots, []string{listed}) {
		t.Errorf("roots %q, %v", roots, err)
	}
	if facts, err := r.image(t.Context(), listed); err != nil || facts.id != listed {
		t.Errorf("the listed image: %+v, %v", facts, err)
	}
	for _, hidden := range []string{private, otherFarms, absent, id("5"), id("6"), id("7")} {
		for _, p := range []sandbox.Profile{{Number: 1}, {Number: 1, OneUser: true}} {
			if _, err := r.imageFor(t.Context(), hidden, p); !errors.Is(err, sandbox.ErrRefused) {
				t.Errorf("%s under profile %v: %v", hidden, p, err)
			}
		}
	}
}

func TestNameOfTag(t *testing.T) {
	hex := strings.Repeat("a", 64)
	for tag, want := range map[string]string{
		"":                                    "",
		"busybox:" + hex:                      "",
		"gavel-image/00:" + hex:               "sha256:" + hex,
		"gavel-image/00:" + hex + "-one-user": "sha256:" + hex + "-one-user",
		"gavel-image/00:trial":                "",
		"gavel-image/00":                      "",
	} {
		if got := nameOfTag(tag); got != want {
			t.Errorf("%q: %q", tag, got)
		}
	}
}

// Earlier, gavel doctor said "full" about Podman, and the worker gave every build up. The answers are a part of Podman 4.3.1's.
func TestPodmanIsRefusedWithTheReason(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	m := http.NewServeMux()
	m.HandleFunc("/_ping", func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Api-Version", "1.41") })
	m.HandleFunc("/{v}/info", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"OSType":"linux"}`) })
	m.HandleFunc("/{v}/version", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"Components":[{"Name":"Podman Engine","Version":"4.3.1"}],"Version":"4.3.1"}`)
	})
	server := &http.Server{Handler: m}
	go server.Serve(l)
	defer server.Close()
	_, err = New(t.Context(), Config{Host: "unix://" + socket, Owner: "me", ScratchDir: t.TempDir()})
	if !errors.Is(err, sandbox.ErrUnavailable) || !strings.Contains(err.Error(), "is Podman 4.3.1") {
		t.Error(err)
	}
}

// A copy that could never fit was made three times, and each time the error said "try again later".
// This engine cannot save images, so an attempt to copy gives another error.
func TestCopyThatCannotFitIsRefusedFirst(t *testing.T) {
	e, r := startManifestEngine(t)
	r.config.ScratchDir = t.TempDir()
	taken, err := r.TakeImage(t.Context(), smallImage(t, "x"))
	if err != nil {
		t.Fatal(err)
	}
	listed := "sha256:" + strings.Repeat("1", 64)
	e.tags["a:listed"], r.config.Images = listed, listed
	for _, c := range []struct {
		root    string
		limit   int64
		refused bool
	}{{taken, 1999, true}, {taken, 2000, false}, {taken, 0, false}, {listed, 999, true}, {listed, 1000, false}} {
		r.config.ImageBytes = c.limit
		err := r.PrepareImage(t.Context(), c.root, sandbox.Profile{Number: 1, OneUser: true})
		if errors.Is(err, errCopyTooLarge) != c.refused || c.refused && !errors.Is(err, sandbox.ErrRefused) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
