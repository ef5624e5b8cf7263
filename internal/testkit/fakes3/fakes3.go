// Package fakes3 is a small S3 server in memory, which counts its requests. It checks no signature, and takes no upload in parts.
package fakes3

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// Env is the environment of a client.
var Env = []string{"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=testtest", "AWS_SESSION_TOKEN="}

// Server has one bucket.
type Server struct {
	// Store is the value for --store.
	Store string

	mu       sync.Mutex // guards what follows
	objects  map[string]object
	requests map[string]int
}

type object struct {
	content []byte
	written time.Time
}

// New starts a server on the loopback interface. It ends with the test.
func New(t testing.TB) *Server {
	s := &Server{objects: map[string]object{}, requests: map[string]int{}}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	s.Store = "s3://builds/farm?region=here&endpoint=" + server.URL
	return s
}

// Requests returns the requests since the last call, by kind such as "PUT blobs" or "GET list", and their sum.
func (s *Server) Requests() (kinds map[string]int, sum int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	kinds, s.requests = s.requests, map[string]int{}
	for _, n := range kinds {
		sum += n
	}
	return kinds, sum
}

// Age makes all objects older.
func (s *Server) Age(by time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, o := range s.objects {
		s.objects[name] = object{o.content, o.written.Add(-by)}
	}
}

// Has reports whether the bucket has a blob.
func (s *Server) Has(hash string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.objects["farm/blobs/"+hash]
	return ok
}

// Remove takes a blob away.
func (s *Server) Remove(hash string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.objects, "farm/blobs/"+hash)
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	_, name, _ := strings.Cut(strings.Trim(r.URL.Path, "/"), "/")
	o, there := s.objects[name]
	kind := path.Base(path.Dir(name))
	w.Header().Set("ETag", `"0"`)
	switch query := r.URL.Query(); {
	case query.Has("list-type"):
		kind = "list"
		s.list(w, query.Get("prefix"))
	case name == "":
		if kind = "bucket"; query.Has("uploads") {
			fmt.Fprint(w, "<ListMultipartUploadsResult></ListMultipartUploadsResult>")
		}
	case r.Method == http.MethodPut:
		if strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING") {
			body = unchunked(body)
		}
		s.objects[name] = object{body, time.Now()}
	case r.Method == http.MethodDelete:
		delete(s.objects, name)
		w.WriteHeader(http.StatusNoContent)
	case !there:
		http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
	default:
		http.ServeContent(w, r, "", o.written, bytes.NewReader(o.content))
	}
	s.requests[r.Method+" "+kind]++
}

func (s *Server) list(w io.Writer, prefix string) {
	fmt.Fprint(w, "<ListBucketResult>")
	for _, name := range slices.Sorted(maps.Keys(s.objects)) {
		if o := s.objects[name]; strings.HasPrefix(name, prefix) {
			fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size><LastModified>%s</LastModified></Contents>", name, len(o.content), o.written.UTC().Format(time.RFC3339))
		}
	}
	fmt.Fprint(w, "</ListBucketResult>")
}

// unchunked returns the content of a body whose chunks are signed.
func unchunked(body []byte) (content []byte) {
	for {
		head, rest, _ := bytes.Cut(body, []byte("\r\n"))
		size, _, _ := strings.Cut(string(head), ";")
		n, _ := strconv.ParseInt(size, 16, 32)
		if n == 0 {
			return content
		}
		content, body = append(content, rest[:n]...), rest[n+2:]
	}
}
