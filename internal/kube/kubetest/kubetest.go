// Package kubetest is a fake of the part of Kubernetes' API that package kube calls. It has no controllers and checks no
// roles: make long PARTS=kubernetes has the real ones. Like the real server, it refuses a change that names an outdated
// resource version.
package kubetest

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"gavel/internal/kube"
)

const token = "of-the-pod"

// Object is a Kubernetes object as JSON has it.
type Object = map[string]any

// Server has the objects of the release gavel in the namespace farm.
type Server struct {
	// Release calls this server.
	Release *kube.Release

	// RefusesChanges makes it act as a quota or a webhook that refuses all but GET.
	RefusesChanges atomic.Bool

	mu      sync.Mutex
	objects map[string]Object // by RESOURCE/NAME
	version int
}

// Start starts a server without objects.
func Start(t *testing.T) *Server {
	t.Helper()
	s := &Server{objects: map[string]Object{}}
	server := httptest.NewTLSServer(s)
	t.Cleanup(server.Close)
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	t.Setenv("KUBERNETES_SERVICE_HOST", host)
	t.Setenv("KUBERNETES_SERVICE_PORT", port)
	account := t.TempDir()
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for name, content := range map[string]string{"token": token, "namespace": "farm", "ca.crt": string(authority)} {
		if err := os.WriteFile(filepath.Join(account, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var err error
	if s.Release, err = kube.Open("gavel", account); err != nil {
		t.Fatal(err)
	}
	return s
}

// Put merges the JSON text into the object RESOURCE/NAME, which it creates if necessary.
func (s *Server) Put(path, text string) {
	var patch Object
	if err := json.Unmarshal([]byte(text), &patch); err != nil {
		panic(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.patch(path, patch)
}

// Has reports whether the object RESOURCE/NAME exists.
func (s *Server) Has(path string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.objects[path] != nil
}

// Delete deletes the object RESOURCE/NAME.
func (s *Server) Delete(path string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.objects, path)
}

// Secret returns the entries of a Secret.
func (s *Server) Secret(name string) map[string][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	var secret struct{ Data map[string][]byte }
	raw, _ := json.Marshal(s.objects["secrets/"+name]) // it came from JSON
	_ = json.Unmarshal(raw, &secret)
	return secret.Data
}

// Annotations returns the annotations of the object RESOURCE/NAME.
func (s *Server) Annotations(path string) map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var object struct {
		Metadata struct{ Annotations map[string]string }
	}
	raw, _ := json.Marshal(s.objects[path]) // it came from JSON
	_ = json.Unmarshal(raw, &object)
	return object.Metadata.Annotations
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, path, _ := strings.Cut(r.URL.Path, "/namespaces/farm/")
	var body Object
	_ = json.NewDecoder(r.Body).Decode(&body) // a GET has none
	applies := r.Header.Get("Content-Type") == "application/apply-patch+yaml"
	held := s.objects[path]
	named := versionIn(body["metadata"]) + versionIn(body["preconditions"])
	switch {
	case r.Header.Get("Authorization") != "Bearer "+token:
		w.WriteHeader(http.StatusUnauthorized)
	case r.Method != http.MethodGet && s.RefusesChanges.Load():
		w.WriteHeader(http.StatusForbidden)
	case held == nil && !applies:
		w.WriteHeader(http.StatusNotFound)
	case named != "" && named != versionIn(held["metadata"]):
		http.Error(w, `{"message": "the object has been modified"}`, http.StatusConflict)
	case r.Method == http.MethodDelete:
		delete(s.objects, path)
	case r.Method == http.MethodPatch:
		s.patch(path, body)
		fallthrough
	default:
		_ = json.NewEncoder(w).Encode(s.objects[path]) // the caller notices a cut answer
	}
}

func versionIn(fields any) string {
	object, _ := fields.(Object)
	version, _ := object["resourceVersion"].(string)
	return version
}

func (s *Server) patch(path string, patch Object) {
	s.version++
	s.objects[path] = merge(merge(s.objects[path], patch), Object{"metadata": Object{"resourceVersion": fmt.Sprint(s.version)}})
}

// merge applies a JSON merge patch, as RFC 7386 defines it.
func merge(target any, patch Object) Object {
	merged, ok := target.(Object)
	if !ok || merged == nil {
		merged = Object{}
	}
	for key, value := range patch {
		switch value := value.(type) {
		case nil:
			delete(merged, key)
		case Object:
			merged[key] = merge(merged[key], value)
		default:
			merged[key] = value
		}
	}
	return merged
}
