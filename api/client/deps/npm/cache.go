package npm

import (
	"bytes"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/url"
	"path"
	"strings"

	"gavel/api/client/deps/fetch"
)

// npm's cache has files by their hash, and an index that says which file is the answer to which
// request. npm looks for a package's file by the hash in the lock file, without the index. It needs
// the index for what the lock file does not say.
const (
	cacheDir   = "_cacache"
	contentDir = cacheDir + "/content-v2"
	indexDir   = cacheDir + "/index-v5"
)

// split returns a hash as a path in the cache.
func split(sum string) string { return path.Join(sum[:2], sum[2:4], sum[4:]) }

func contentPath(s fetch.Sum) string { return path.Join(contentDir, string(s.Kind), split(s.Hex)) }

// indexed is an entry of the index. npm writes the same fields.
type indexed struct {
	Key       string   `json:"key"`
	Integrity string   `json:"integrity"`
	Time      int64    `json:"time"`
	Size      int      `json:"size,omitempty"`
	Metadata  metadata `json:"metadata"`
}

type metadata struct {
	Time            int64             `json:"time"`
	URL             string            `json:"url"`
	RequestHeaders  map[string]string `json:"reqHeaders"`
	ResponseHeaders map[string]string `json:"resHeaders"`
	Options         map[string]bool   `json:"options"`
}

// longAgo is when all answers came, so that equal lock files give equal inputs. npm does not ask
// for newer ones, because it is offline.
const longAgo = 1

// npm asks for a short or a long description of a package. Both are the same here.
var accepted = []string{"application/json", "application/vnd.npm.install-v1+json; q=1.0, application/json; q=0.8, */*"}

// cached collects files of a cache.
type cached map[string][]byte

// answer makes content the answer to a request for JSON.
func (c cached) answer(address string, content []byte) {
	sum := sha512.Sum512(content)
	s, _ := fetch.NewSum(fetch.SHA512, sum[:])
	c[contentPath(s)] = content
	for _, accept := range accepted {
		c.index(address, s, len(content), "application/json", map[string]string{"accept": accept})
	}
}

// index makes the file with a hash the answer to a request.
func (c cached) index(address string, s fetch.Sum, size int, kind string, request map[string]string) {
	key := "make-fetch-happen:request-cache:" + address
	line, _ := json.Marshal(indexed{Key: key, Integrity: integrityOf(s), Time: longAgo, Size: size, Metadata: metadata{
		Time: longAgo, URL: address, RequestHeaders: request,
		ResponseHeaders: map[string]string{"content-type": kind}, Options: map[string]bool{"compress": true},
	}}) // strings and numbers can always be written
	hashed, check := sha256.Sum256([]byte(key)), sha1.Sum(line)
	at := path.Join(indexDir, split(hex.EncodeToString(hashed[:])))
	if !bytes.Contains(c[at], line) {
		c[at] = fmt.Appendf(c[at], "\n%x\t%s", check, line)
	}
}

// public returns a URL without a user and password.
func public(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.User == nil {
		return address
	}
	u.User = nil
	return u.String()
}

// documentOf returns where npm asks a registry about a package.
func documentOf(registry, name string) string {
	return registry + strings.ReplaceAll(name, "/", "%2f")
}
