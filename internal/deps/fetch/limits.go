package fetch

import "time"

const (
	// atOnce is how many files are downloaded at the same time. Most files are small, so the round trip to the registry
	// takes longer than the transfer.
	atOnce = 16
	// defaultTimeout is the default for Client.Timeout. It is long enough for a proxy registry that must first fetch the
	// file itself.
	defaultTimeout = time.Minute
	// gitExitDelay is how long to wait for git's output pipes to close after git has exited.
	gitExitDelay = time.Second
	// maxRedirects limits the HTTP redirects of one request. Browsers and curl allow at least this many.
	maxRedirects = 10
	// MaxFileBytes limits the size of a downloaded file. The largest Python wheels have 3 GB.
	MaxFileBytes = 8 << 30
	// maxModuleBytes is Go's limit on the size of a module's zip. The other two constants are a zip's overhead: the header
	// bytes for each file, and the maximum size of its trailer.
	maxModuleBytes, zipHeadersBytes, zipEndBytes = 500 << 20, 76, 98
	// maxCommits limits the number of packages and submodules from git in one build. Large Rust projects have about 300.
	maxCommits = 2000
	// partsKept is how long an unused partial download stays in the cache.
	partsKept = 7 * 24 * time.Hour
	// maxShownBytes limits how much of an error response is read for the error message.
	maxShownBytes = 512
	// maxNetrcBytes limits how much of a .netrc file is read. Real files are far smaller.
	maxNetrcBytes = 1 << 20
)
