// Package imagetest serves a registry of images on loopback, and puts small images into it. It never speaks to another
// registry. Each image has a manifest and an index for two platforms, as those of public registries have.
package imagetest

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/opencontainers/go-digest"
	specs "github.com/opencontainers/image-spec/specs-go"
	imagespec "github.com/opencontainers/image-spec/specs-go/v1"
)

// Registry is a running registry.
type Registry struct {
	Host  string // with its port
	t     *testing.T
	inner http.Handler

	mu        sync.Mutex // guards what follows
	requests  []string
	intercept func(http.ResponseWriter, *http.Request) bool
}

// Serve serves a handler of the registry protocol until the test ends. Whoever pulls has no credentials.
func Serve(t *testing.T, inner http.Handler) *Registry {
	t.Setenv("DOCKER_CONFIG", t.TempDir())
	r := &Registry{t: t, inner: inner}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		r.mu.Lock()
		r.requests = append(r.requests, q.Method+" "+q.URL.Path)
		intercept := r.intercept
		r.mu.Unlock()
		if intercept == nil || !intercept(w, q) {
			inner.ServeHTTP(w, q)
		}
	}))
	t.Cleanup(server.Close)
	r.Host = strings.TrimPrefix(server.URL, "http://")
	return r
}

// Intercept shows each later request to f, which says whether it has answered. nil ends that.
func (r *Registry) Intercept(f func(http.ResponseWriter, *http.Request) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.intercept = f
}

// Requests counts the requests so far in whose "METHOD PATH" a text occurs.
func (r *Registry) Requests(with string) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, q := range r.requests {
		if strings.Contains(q, with) {
			n++
		}
	}
	return n
}

// Pushed has the digests of an image's parts.
type Pushed struct{ Index, Manifest, Config, Layer string }

// Push puts an image of one uncompressed layer under PATH:TAG.
func (r *Registry) Push(name string, layer []byte, env ...string) Pushed {
	path, tag, _ := strings.Cut(name, ":")
	put := func(mediaType string, content any, as string) imagespec.Descriptor {
		raw, ok := content.([]byte)
		if !ok {
			raw, _ = json.Marshal(content) // OCI's types always can be
		}
		d := imagespec.Descriptor{MediaType: mediaType, Digest: digest.FromBytes(raw), Size: int64(len(raw))}
		q := httptest.NewRequest(http.MethodPost, "/v2/"+path+"/blobs/uploads/?digest="+d.Digest.String(), bytes.NewReader(raw))
		if as != "" {
			q = httptest.NewRequest(http.MethodPut, "/v2/"+path+"/manifests/"+as, bytes.NewReader(raw))
		}
		q.Header.Set("Content-Type", mediaType)
		answer := httptest.NewRecorder()
		r.inner.ServeHTTP(answer, q)
		if answer.Code != http.StatusCreated {
			r.t.Fatalf("pushing %s: %d %s", name, answer.Code, answer.Body)
		}
		return d
	}
	var out Pushed
	version, l := specs.Versioned{SchemaVersion: 2}, put(imagespec.MediaTypeImageLayer, layer, "")
	index := imagespec.Index{Versioned: version, MediaType: imagespec.MediaTypeImageIndex}
	for _, architecture := range []string{"s390x", runtime.GOARCH} {
		on := imagespec.Platform{OS: "linux", Architecture: architecture}
		config := put(imagespec.MediaTypeImageConfig, imagespec.Image{
			Platform: on, Config: imagespec.ImageConfig{Env: env}, RootFS: imagespec.RootFS{Type: "layers", DiffIDs: []digest.Digest{l.Digest}},
		}, "")
		m := put(imagespec.MediaTypeImageManifest, imagespec.Manifest{
			Versioned: version, MediaType: imagespec.MediaTypeImageManifest, Config: config, Layers: []imagespec.Descriptor{l},
		}, tag+"-"+architecture)
		m.Platform = &on
		index.Manifests = append(index.Manifests, m)
		out = Pushed{Manifest: m.Digest.String(), Config: config.Digest.String(), Layer: l.Digest.String()}
	}
	out.Index = put(imagespec.MediaTypeImageIndex, index, tag).Digest.String()
	return out
}
