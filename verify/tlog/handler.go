//go:build !js

package tlog

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strings"
	"time"
)

const (
	// A tile's content never changes, so browsers and caches may keep it.
	cacheForever = "public, max-age=31536000, immutable"
	cacheNever   = "no-cache"
)

// Handler serves a log's directory as tlog-tiles specifies, at the root of the path (elsewhere,
// wrap it in http.StripPrefix). Clients may cache tiles and bundles for ever, but never the
// checkpoint. Handler serves no other names, no directory listings, and no tile beyond the
// published checkpoint, because a crash may have left tiles of a batch that is not in the log.
// It also sends several of these files in one answer: see Batching.
func Handler(dir string) http.Handler { return NewDir(dir, nil) }

// ServeHTTP serves the log as Handler describes.
func (d *Dir) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	read := func(path string, limit int64) ([]byte, error) { return d.Read(r.Context(), path, limit) }
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "a log can only be read", http.StatusMethodNotAllowed)
		return
	}
	path := strings.TrimPrefix(r.URL.Path, "/")
	if path == severalPath {
		serveSeveral(w, r.URL.Query()["path"], read)
		return
	}
	content, caching, err := describe(read, path)
	if err == nil {
		err = d.serve(w, r, path, content, caching)
	}
	switch {
	case err == nil:
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, ErrMalformed):
		http.Error(w, "no such file in the log", http.StatusNotFound)
	default:
		// The cause may contain paths of this machine, which clients should not see.
		http.Error(w, "the log cannot be read at the moment", http.StatusInternalServerError)
	}
}

// serveSeveral sends several small published files in one response, in the format that Batching reads.
func serveSeveral(w http.ResponseWriter, paths []string, read func(string, int64) ([]byte, error)) {
	if len(paths) == 0 || len(paths) > maxSeveral {
		http.Error(w, fmt.Sprintf("name 1 to %d files, each as path=NAME", maxSeveral), http.StatusBadRequest)
		return
	}
	setHeaders(w.Header(), "application/octet-stream", cacheNever)
	small := func(path string, limit int64) ([]byte, error) { return read(path, min(limit, maxSmallBytes)) }
	out := bufio.NewWriterSize(w, maxSmallBytes)
	for _, path := range paths {
		content, _ := ReadPublished(small, path) // the reader learns the error when it asks for this file alone
		if _, err := out.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(content))), content...)); err != nil {
			return
		}
	}
	_ = out.Flush() // the reader has gone
}

// ReadPublished reads a file of a log's directory if Handler would serve it. Otherwise the error wraps
// fs.ErrNotExist or ErrMalformed.
func ReadPublished(read func(path string, limit int64) ([]byte, error), path string) ([]byte, error) {
	if _, _, err := describe(read, path); err != nil {
		return nil, err
	}
	return read(path, MaxFileBytes)
}

// describe returns the content type and the caching policy for a path, or an error if the path may not be served.
func describe(read func(string, int64) ([]byte, error), path string) (content, caching string, err error) {
	if err := checkPath(path); err != nil {
		return "", "", err
	}
	switch {
	case path == CheckpointPath:
		return "text/plain; charset=utf-8", cacheNever, nil
	case strings.HasPrefix(path, "tile/"):
		t, err := parseTilePath(path)
		if err != nil {
			return "", "", err
		}
		published, err := publishedSize(read)
		if err != nil {
			return "", "", err
		}
		if !t.within(published) {
			return "", "", fmt.Errorf("%s is beyond the %d published entries: %w", path, published, fs.ErrNotExist)
		}
		return "application/octet-stream", cacheForever, nil
	case !isBeside(path):
		return "", "", fmt.Errorf("%s: %w", path, fs.ErrNotExist)
	case strings.HasSuffix(path, ".json"):
		return "application/json", cacheNever, nil
	case strings.Contains(path, "/"):
		return "application/octet-stream", cacheForever, nil // its name is a digest or a number, so its content never changes
	}
	return "application/octet-stream", cacheNever, nil
}

func publishedSize(read func(string, int64) ([]byte, error)) (uint64, error) {
	content, err := read(CheckpointPath, MaxNoteBytes)
	if err != nil {
		return 0, err
	}
	c, err := ReadUnverified(content)
	return c.Size, err
}

func (d *Dir) serve(w http.ResponseWriter, r *http.Request, path, content, caching string) error {
	f, _, err := d.open(r.Context(), path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	setHeaders(w.Header(), content, caching)
	// Without a modification time: two coordinators write the same bytes at different times, and
	// the files that change are small.
	http.ServeContent(w, r, "", time.Time{}, f)
	return nil
}

func setHeaders(header http.Header, content, caching string) {
	header.Set("Content-Type", content)
	if header.Get("Cache-Control") == "" { // a caller that has checked a login forbids caching
		header.Set("Cache-Control", caching)
	}
	header.Set("X-Content-Type-Options", "nosniff")
	// Any web page may read what needs no login. With "*", a browser gives no other site an answer to a request with a cookie.
	header.Set("Access-Control-Allow-Origin", "*")
}
