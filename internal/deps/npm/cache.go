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

	"gavel/internal/deps/fetch"
)

// These are the directories of npm's cache. The cache stores files by their hash, and has an index that maps each
// request to the file that answers it. npm finds a package's file by the hash in the lock file, without the index. It
// needs the index only for data that the lock file lacks.
const (
	cacheDir   = "_cacache"
	contentDir = cacheDir + "/content-v2"
	indexDir   = cacheDir + "/index-v5"
)

// hashPath converts a hex hash to its relative path in npm's cache.
func hashPath(sum string) string { return path.Join(sum[:2], sum[2:4], sum[4:]) }

func contentPath(s fetch.Sum) string { return path.Join(contentDir, string(s.Kind), hashPath(s.Hex)) }

// indexEntry is an entry in the index of npm's cache. npm writes the same fields.
type indexEntry struct {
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

// longAgo is the fixed timestamp of all cached responses, so that equal lock files give equal inputs. npm does not ask
// for newer responses, because it runs offline.
const longAgo = 1

// accepted lists the Accept headers with which npm requests the full or the abbreviated metadata of a package. The
// generated cache has the same response for both.
var accepted = []string{"application/json", "application/vnd.npm.install-v1+json; q=1.0, application/json; q=0.8, */*"}

// cacheFiles holds the generated files of an npm cache, by path.
type cacheFiles map[string][]byte

// addResponse stores content in the cache as the JSON response for the URL `address`.
func (c cacheFiles) addResponse(address string, content []byte) {
	sum := sha512.Sum512(content)
	s, _ := fetch.NewSum(fetch.SHA512, sum[:])
	c[contentPath(s)] = content
	for _, accept := range accepted {
		c.addIndexEntry(address, s, len(content), "application/json", map[string]string{"accept": accept})
	}
}

// addIndexEntry records in the cache's index that the file with hash s is the response for the URL `address`.
func (c cacheFiles) addIndexEntry(address string, s fetch.Sum, size int, kind string, request map[string]string) {
	key := "make-fetch-happen:request-cache:" + address
	line, _ := json.Marshal(indexEntry{Key: key, Integrity: integrityOf(s), Time: longAgo, Size: size, Metadata: metadata{
		Time: longAgo, URL: address, RequestHeaders: request,
		ResponseHeaders: map[string]string{"content-type": kind}, Options: map[string]bool{"compress": true},
	}}) // strings and numbers can always be written
	hashed, check := sha256.Sum256([]byte(key)), sha1.Sum(line)
	at := path.Join(indexDir, hashPath(hex.EncodeToString(hashed[:])))
	if !bytes.Contains(c[at], line) {
		c[at] = fmt.Appendf(c[at], "\n%x\t%s", check, line)
	}
}

// stripCredentials returns a URL without a user and password.
func stripCredentials(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.User == nil {
		return address
	}
	u.User = nil
	return u.String()
}

// metadataURL returns the URL at which npm requests a package's metadata from a registry.
func metadataURL(registry, name string) string {
	return registry + strings.ReplaceAll(name, "/", "%2f")
}
