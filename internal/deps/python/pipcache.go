package python

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/url"
	"os"
	"path"
	"strings"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"gavel/internal/deps/fetch"
)

// These are the directories of pip's HTTP cache. The build needs this cache for packages that are given by URL, because
// pip does not look for them in --find-links. pip uses a cached response as long as it is marked as fresh.
const (
	cacheDir = "cache"
	// answersDir holds the cached responses for pip 23.3 and later. Each response's body is in a separate file beside it.
	answersDir = cacheDir + "/http-v2"
	// formerAnswersDir holds the cached responses for versions of pip before 23.3. Each response's body is in the same
	// file.
	formerAnswersDir = cacheDir + "/http"
)

// cachePath returns the path at which pip looks for the cached response for a URL. pip ignores the URL's user name,
// password and fragment.
func cachePath(address string) string {
	scheme, rest, _ := strings.Cut(address, "://")
	authority, _, _ := strings.Cut(rest, "/")
	rest = rest[strings.LastIndex(authority, "@")+1:]
	asked := scheme + "://" + rest
	if u, err := url.Parse(asked); err == nil {
		asked = strings.ToLower(u.Scheme+"://"+u.Host) + u.EscapedPath()
		if u.Path == "" {
			asked += "/"
		}
		if u.RawQuery != "" {
			asked += "?" + u.RawQuery
		}
	}
	sum := sha256.Sum224([]byte(asked))
	name := hex.EncodeToString(sum[:])
	return path.Join(name[0:1], name[1:2], name[2:3], name[3:4], name[4:5], name)
}

// cacheEntry returns the content of a file in pip's HTTP cache. The entry stays fresh for a hundred years from a fixed
// date.
func cacheEntry(content []byte) ([]byte, error) {
	response := map[string]any{
		"body": content, "status": 200, "version": 11, "reason": "OK", "strict": 0, "decode_content": false,
		"headers": map[string]string{
			"date": "Tue, 01 Jan 2019 00:00:00 GMT", "cache-control": "max-age=3153600000", "content-type": "application/octet-stream",
		},
	}
	out := bytes.NewBuffer(make([]byte, 0, len(content)+1024))
	out.WriteString("cc=4,") // the version of the format
	var format codec.MsgpackHandle
	format.Canonical, format.WriteExt = true, true
	err := codec.NewEncoder(out, &format).Encode(map[string]any{"response": response, "vary": map[string]string{}})
	return out.Bytes(), err
}

// legacyCacheEntries returns the additional cache files that versions of pip before 23.3 need. paths maps the File.Place of
// each body to the path of its entry in the cache.
func legacyCacheEntries(got []fetch.Got, paths map[string]string) (map[string][]byte, error) {
	out := map[string][]byte{}
	for _, g := range got {
		at := paths[g.Place]
		if at == "" || g.Digest.Size > maxRepackedBytes {
			continue
		}
		content, err := os.ReadFile(g.Path)
		if err != nil {
			return nil, fmt.Errorf("reading %s again: %w", g.Name, err)
		}
		if out[path.Join(formerAnswersDir, at)], err = cacheEntry(content); err != nil {
			return nil, err
		}
	}
	return out, nil
}
