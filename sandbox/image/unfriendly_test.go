package image

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	imagespec "github.com/opencontainers/image-spec/specs-go/v1"

	"gavel/internal/testkit/httpfakes"
)

// A pull once ended at the first cut connection. This registry is like the public ones: it has a token service, and
// redirects to a signed address of another server for each blob.
func TestAnUnfriendlyRegistry(t *testing.T) {
	img, layers := twoLayers(t)
	for name, expires := range map[string]bool{"cut twice": false, "the signed address expires": true} {
		t.Run(name, func(t *testing.T) {
			var pulling atomic.Bool
			var inner http.Handler
			files := &httpfakes.Unfriendly{CutAfter: 100, Cuts: 2, Next: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Authorization") != "" {
					t.Error("the other server got credentials")
				}
				if expires && r.Header.Get("Range") == "bytes=200-" {
					w.WriteHeader(http.StatusForbidden)
					return
				}
				whole := httptest.NewRecorder()
				inner.ServeHTTP(whole, httptest.NewRequest(http.MethodGet, r.URL.Path, nil))
				http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(whole.Body.Bytes()))
			})}
			other := httptest.NewServer(files)
			defer other.Close()
			front := &httpfakes.Unfriendly{Refuse: 1, Only: func(*http.Request) bool { return pulling.Load() }}
			host := served(t, func(h http.Handler) http.Handler {
				inner, front.Next = h, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					switch _, password, _ := r.BasicAuth(); {
					case !pulling.Load():
						h.ServeHTTP(w, r)
					case r.URL.Path == "/token" && password == "secret":
						fmt.Fprint(w, `{"token":"mine"}`)
					case r.Header.Get("Authorization") != "Bearer mine":
						w.Header().Set("WWW-Authenticate", `Bearer realm="http://`+r.Host+`/token",service="test"`)
						w.WriteHeader(http.StatusUnauthorized)
					case strings.Contains(r.URL.Path, "/blobs/"):
						http.Redirect(w, r, other.URL+r.URL.Path, http.StatusTemporaryRedirect)
					default:
						h.ServeHTTP(w, r)
					}
				})
				return front
			})
			f := tree{}
			f.push(t, host+"/a/tool:one", f.image(t, img.Config, imagespec.MediaTypeImageLayer, layers...))
			login := asJSON(t, map[string]any{"auths": map[string]any{host: map[string]string{"auth": base64.StdEncoding.EncodeToString([]byte("me:secret"))}}})
			if err := os.WriteFile(filepath.Join(os.Getenv("DOCKER_CONFIG"), "config.json"), login, 0o600); err != nil {
				t.Fatal(err)
			}
			pulling.Store(true)
			wants(t, host+"/a/tool:one", img, layers)
			if cut, ranged := files.Cut.Load(), files.Ranged.Load(); cut < 4 || ranged != cut || front.Refused.Load() < 6 {
				t.Errorf("%d cuts, %d requests with Range, %d refusals", cut, ranged, front.Refused.Load())
			}
		})
	}
}
