package tlog

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// asking reads from a handler, and counts the requests.
type asking struct {
	handler  http.Handler
	requests int
}

func (a *asking) Read(_ context.Context, path string, limit int64) ([]byte, error) {
	a.requests++
	answer := httptest.NewRecorder()
	a.handler.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/"+path, nil))
	if answer.Code != http.StatusOK {
		return nil, fs.ErrNotExist
	}
	return readBounded(answer.Body, limit)
}

func TestBatchesGiveWhatSingleRequestsGive(t *testing.T) {
	dir, paths := t.TempDir(), []string{"vsa/missing"}
	put := func(path string, content []byte) {
		must(0, os.MkdirAll(filepath.Dir(filepath.Join(dir, path)), 0o755))
		must(0, os.WriteFile(filepath.Join(dir, path), content, 0o644))
		paths = append(paths, path)
	}
	put("incoming/unpublished", []byte("secret"))
	put("vsa/empty", nil)
	put("vsa/large", make([]byte, maxSmallBytes+1))
	alone := len(paths)
	for i := range maxSeveral {
		put(fmt.Sprint("vsa/", i), fmt.Append(nil, "file ", i))
	}
	for name, c := range map[string]struct {
		handler  http.Handler
		limit    int64
		requests int
	}{
		"a farm":          {Handler(dir), MaxFileBytes, 2 + alone},
		"a small limit":   {Handler(dir), 3, 2 + len(paths)},
		"a static mirror": {http.FileServer(http.Dir(dir)), MaxFileBytes, 1 + len(paths)},
	} {
		server := &asking{handler: c.handler}
		b := &Batching{Source: server}
		b.Expect(paths)
		for _, path := range paths {
			got, err := b.Read(t.Context(), path, c.limit)
			want, wantErr := (&asking{handler: c.handler}).Read(t.Context(), path, c.limit)
			if !bytes.Equal(got, want) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
				t.Errorf("%s, %s: got %d bytes and %v, want %d and %v", name, path, len(got), err, len(want), wantErr)
			}
		}
		if server.requests != c.requests {
			t.Errorf("%s: %d requests, want %d", name, server.requests, c.requests)
		}
	}
	if _, err := (&asking{handler: Handler(dir)}).Read(t.Context(), severalPath+"?"+strings.Repeat("path=vsa/1&", maxSeveral+1), MaxFileBytes); err == nil {
		t.Error("a request for too many files was answered")
	}
}

func FuzzBatch(f *testing.F) {
	for _, seed := range []string{"", "\x00\x00\x00\x01a\x00\x00\x00\x00", "\x00\x00\x00\x01a\x00\x00\x00\x00b", "\xff\xff\xff\xff", "<html>"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, answer []byte) {
		b := &Batching{Source: &asking{handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(answer) })}}
		if files := b.fetch(t.Context(), []string{"a", "b"}); files != nil && 2*lengthBytes+len(files["a"])+len(files["b"]) != len(answer) {
			t.Errorf("%q was read as %q", answer, files)
		}
	})
}
