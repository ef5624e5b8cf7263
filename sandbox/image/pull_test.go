package image

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/opencontainers/go-digest"
	imagespec "github.com/opencontainers/image-spec/specs-go/v1"
)

func TestSourcesKeepTheirManifests(t *testing.T) {
	img, layers := twoLayers(t)
	f := tree{}
	ours, theirs := f.image(t, img.Config, imagespec.MediaTypeImageLayer, layers...), f.image(t, foreignConfig(img), imagespec.MediaTypeImageLayer, layers...)
	index := f.blob(imagespec.MediaTypeImageIndex, asJSON(t, imagespec.Index{
		MediaType: imagespec.MediaTypeImageIndex, Manifests: []imagespec.Descriptor{on(theirs, "linux", otherArchitecture()), on(ours, "linux", runtime.GOARCH)},
	}))
	host := served(t, nil)
	f.push(t, host+"/tool:ours", ours)
	f.push(t, host+"/tool:theirs", theirs)
	f.push(t, host+"/tool:all", index)
	f = f.index(t, index)
	layout := f.write(t, t.TempDir())
	blob := func(content []byte) string { return "blobs/sha256/" + digest.FromBytes(content).Encoded() }
	f[dockerManifest] = asJSON(t, []map[string]any{{"Config": blob(img.Config), "Layers": []string{blob(layers[0]), blob(layers[1])}}})
	for _, source := range []string{layout, "docker://" + host + "/tool:all", "docker-archive:" + tempFile(t, f.archive(t))} {
		s, err := Open(t.Context(), source, Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		var got []digest.Digest
		for _, raw := range s.Manifests {
			got = append(got, digest.FromBytes(raw))
		}
		if !slices.Contains(got, ours.Digest) || !slices.Contains(got, index.Digest) || slices.Contains(got, theirs.Digest) {
			t.Errorf("%s has %v", source, got)
		}
	}
}

// The registry sends its client to a second server on loopback, by a name, so that only the address gives it away.
func TestARegistryLeadsOnlyToAllowedInternalServers(t *testing.T) {
	for _, way := range []string{"redirect http", "redirect https", "realm http", "realm https"} {
		t.Run(way, func(t *testing.T) {
			var connections atomic.Int32
			inner := httptest.NewUnstartedServer(http.NotFoundHandler())
			inner.Config.ConnState = func(_ net.Conn, s http.ConnState) {
				if s == http.StateNew {
					connections.Add(1)
				}
			}
			inner.Start()
			defer inner.Close()
			how, scheme, _ := strings.Cut(way, " ")
			there := fmt.Sprint("localhost:", inner.Listener.Addr().(*net.TCPAddr).Port)
			host := served(t, func(http.Handler) http.Handler {
				return http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
					if how == "realm" {
						w.Header().Set("WWW-Authenticate", fmt.Sprintf(`Bearer realm="%s://%s/token"`, scheme, there))
						w.WriteHeader(http.StatusUnauthorized)
					} else if q.URL.Path != "/v2/" {
						http.Redirect(w, q, scheme+"://"+there+"/", http.StatusTemporaryRedirect)
					}
				})
			})
			for _, allowed := range [][]string{{host}, {host, there}} {
				p := NewPuller(allowed)
				defer p.Close()
				_, err := p.Open(t.Context(), "docker://"+host+"/tool:1", 1, Options{})
				refused := strings.Contains(fmt.Sprint(err), "gavel image allow "+there)
				if want := len(allowed) == 1; refused != want || (connections.Load() == 0) != want {
					t.Errorf("with %q: %v, after %d connections", allowed, err, connections.Load())
				}
			}
		})
	}
}

func TestPublicAddresses(t *testing.T) {
	for address, want := range map[string]bool{
		"192.0.2.1": true, "2001:db8::1": true, "64:ff9b::192.0.2.1": true,
		"127.0.0.1": false, "::1": false, "0.0.0.0": false, "10.0.0.1": false, "::ffff:10.0.0.1": false, "64:ff9b::10.0.0.1": false,
		"169.254.0.1": false, "100.64.0.1": false, "fd00::1": false, "fe80::1%eth0": false, "224.0.0.1": false,
	} {
		if isPublic(netip.MustParseAddr(address)) != want {
			t.Errorf("%s is public: %v", address, !want)
		}
	}
}
