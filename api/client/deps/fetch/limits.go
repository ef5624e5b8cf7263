package fetch

import "time"

const (
	// atOnce is how many files are downloaded at the same time. Most are small, so that the way
	// to the registry takes longer than their bytes.
	atOnce = 16
	// defaultPatience is long enough for a registry that first fetches the file itself.
	defaultPatience = time.Minute
	// gitExitDelay is how long the output of a git that has ended may stay open.
	gitExitDelay = time.Second
	// maxRedirects is what browsers and curl allow at least.
	maxRedirects = 10
	// MaxFileBytes limits a downloaded file. The largest wheels have 3 GB.
	MaxFileBytes = 8 << 30
	// maxModuleBytes is Go's limit for a module's zip. The others are a zip's bytes for each file, and at most at its end.
	maxModuleBytes, zipHeadersBytes, zipEndBytes = 500 << 20, 76, 98
	// maxCommits limits the packages and submodules from git in one build. Large Rust projects have some 300.
	maxCommits = 2000
	// partsKept is how long the beginning of a file stays that nobody asked for again.
	partsKept = 7 * 24 * time.Hour
	// maxShownBytes limits how much of an answer is looked at to explain it.
	maxShownBytes = 512
	// maxNetrcBytes is far more than people write.
	maxNetrcBytes = 1 << 20
)
