package fetch

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"gavel/cas"
	"gavel/internal/base/packagelocks"
)

// File is one file that a lock file names.
type File struct {
	// Package is the package URL of the dependency in this file, such as pkg:npm/left-pad@1.3.0. It is empty if the file is
	// only metadata, such as a go.mod. Of an unpacked crate's files, only the checksum file has it.
	Package string
	// Label is how messages name the package, such as "left-pad 1.3.0".
	Label string
	// Name is the file's name on the registry, such as left-pad-1.3.0.tgz.
	Name string
	// Lock is the path of the lock file that lists this file, as the user wrote it. If no lock file lists the file, Lock is
	// the name of the flag or variable that asks for it, such as --fetch.
	Lock string
	// Sums are hashes from the lock file. The file must have one of them.
	Sums []Sum
	// Local lists paths on this machine that may already have the file, such as in the tool's own cache.
	Local []string
	// From lists the sources from which the file can be downloaded, in the order in which they are tried.
	From []Source
	// Otherwise, if set, is a fallback that gets the file when no source in From has it. It returns the file's local path.
	Otherwise func(ctx context.Context) (path string, err error)
	// Place is the file's path among the dependencies that the build sees.
	Place string
	// Optional says that few commands need the file. Fetch omits an optional file that cannot be downloaded, unless it
	// fetches for a release. A download with the wrong hash (ErrReplaced) is an error even for an optional file.
	Optional bool
}

// Source is a place from which a file can be downloaded.
type Source struct {
	URL string // http, https or file
	// Header has the credentials for the URL's host. A redirection to another host or port does not get them.
	Header http.Header
	Via    Via
	// Skip says that the next source is tried after any error. Otherwise it is tried only if this
	// one does not have the file (404 or 410).
	Skip bool
}

// SourceAt returns a Source for a URL. If the URL has no credentials, the Source gets those that .netrc has for the
// host.
func SourceAt(address string) Source {
	if u, err := url.Parse(address); err == nil && u.User == nil {
		return Source{URL: address, Header: Netrc(address)}
	}
	return Source{URL: address}
}

// Generic returns the package URL of a file that is in no registry.
func Generic(name, address string, sha256 Sum) string {
	return packagelocks.PackageURL(name, address, sha256.Hex)
}

// Via holds the proxy and TLS settings with which a registry is reached.
type Via struct {
	Proxy    string // URL of an HTTP proxy; empty: that of the environment (HTTPS_PROXY)
	CAFile   string // certificates in PEM that count besides those of the system
	Insecure bool   // do not check the registry's certificate; the file's hash is checked all the same
}

// Got is a file that has been fetched into the local cache.
type Got struct {
	*File
	Path   string     // in the cache
	Digest cas.Digest // of its content
	Fresh  bool       // it was downloaded now
}

// Progress says how far the downloads have come.
type Progress struct {
	Files, Done      int   // to download, and those that are here
	Bytes, DoneBytes int64 // as far as the registries have said how large the files are
}

// Client downloads files. Its zero value has no cache; New returns a usable one. It is safe for
// concurrent use.
type Client struct {
	dir string // of the cache
	// Timeout is how long a registry may send nothing before the request fails. Pause is the mean time before the first
	// retry. That time doubles with each further retry, up to a limit. A Pause of zero selects package httpretry's default.
	Timeout, Pause time.Duration
	// Release is set only if the client fetches the packages of a release.
	Release *Release
	// Processor is that of the workers, as a GOARCH value. It is empty if it is unknown. Release.Arch overrides it.
	Processor  string
	transports transports
}

// New returns a client whose cache is in dir, which is made when it is first needed.
func New(dir string) *Client {
	return &Client{dir: dir, Timeout: defaultTimeout}
}
