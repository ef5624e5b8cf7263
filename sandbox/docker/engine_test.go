package docker

import (
	"context"
	"errors"
	"net"
	"net/http"
	"path/filepath"
	"testing"

	cerrdefs "github.com/containerd/errdefs"
)

// attachingTo returns a process whose engine handles the call to attach with the given function.
func attachingTo(t *testing.T, attach http.HandlerFunc) *process {
	t.Helper()
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	m := http.NewServeMux()
	m.HandleFunc("/_ping", func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Api-Version", "1.41") })
	m.HandleFunc("POST /v1.41/containers/c/attach", attach)
	server := &http.Server{Handler: m}
	go server.Serve(l)
	t.Cleanup(func() { server.Close() })
	engine, err := connect("unix://" + socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { engine.Close() })
	return &process{r: &Runner{engine: engine}, container: "c"}
}

// If somebody removes a container before the runner attaches to it, the build must not be refused.
func TestRefusedAttachBlamesNeitherImageNorSpec(t *testing.T) {
	for _, status := range []int{http.StatusNotFound, http.StatusBadRequest} {
		p := attachingTo(t, func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no", status) })
		if err := p.attach(t.Context()); err == nil || cerrdefs.IsNotFound(err) || cerrdefs.IsInvalidArgument(err) || connectionLost(err) {
			t.Errorf("status %d: error %v", status, err)
		}
	}
}

func TestAttachEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	p := attachingTo(t, func(_ http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
	})
	if err := p.attach(ctx); !errors.Is(err, context.Canceled) || connectionLost(err) {
		t.Errorf("error %v, want the context's", err)
	}
}
