package page

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Handler serves the page at any path, and replaces a content security policy that was set before.
// The page expects the log, build/ID/dossier and check/file/SHA256 in its own directory. In a program without the
// checker, Handler answers 501 with a page that says what to do.
func Handler() http.Handler { return handler(parts) }

// served is the page, prepared for an HTTP response.
type served struct {
	plain, packed []byte
	digest        [32]byte
}

func handler(from fs.FS) http.Handler {
	// The page has megabytes, so it is made when the first reader asks.
	load := sync.OnceValues(func() (*served, error) { return prepare(from) })
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			header.Set("Allow", "GET, HEAD")
			http.Error(w, "this page can only be read", http.StatusMethodNotAllowed)
			return
		}
		header.Set("Content-Type", "text/html; charset=utf-8")
		header.Set("Content-Security-Policy", "frame-ancestors 'none'") // the rest is in the page
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("Cache-Control", "no-cache, no-transform")
		header.Set("Vary", "Accept-Encoding")
		s, err := load()
		if err != nil {
			w.WriteHeader(http.StatusNotImplemented)
			notice, _ := parts.ReadFile("parts/missing.html") // it is always embedded
			_, _ = w.Write(notice)
			return
		}
		body := s.plain
		if takesGzip(r.Header.Get("Accept-Encoding")) {
			body = s.packed
			header.Set("Content-Encoding", "gzip")
		}
		header.Set("ETag", fmt.Sprintf(`W/"%x"`, s.digest))
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
	})
}

func prepare(from fs.FS) (*served, error) {
	plain, err := assemble(from)
	if err != nil {
		return nil, err
	}
	// The checker is compressed already. Huffman codes alone take back what base64 added.
	var packed bytes.Buffer
	z, _ := gzip.NewWriterLevel(&packed, gzip.HuffmanOnly) // the level is valid
	_, _ = z.Write(plain)                                  // a buffer takes everything
	_ = z.Close()
	return &served{plain, packed.Bytes(), sha256.Sum256(plain)}, nil
}

// takesGzip reports whether a header Accept-Encoding allows gzip.
func takesGzip(accepted string) bool {
	for item := range strings.SplitSeq(accepted, ",") {
		if name, parameters, _ := mime.ParseMediaType(item); name == "gzip" {
			weight, err := strconv.ParseFloat(parameters["q"], 64)
			return err != nil || weight > 0
		}
	}
	return false
}
