package python

import "time"

const (
	// maxRequirementsBytes limits the size of a requirements file. The largest real ones have about 2 MB.
	maxRequirementsBytes = 32 << 20
	// maxIncluded limits how many files one requirements file may include, so that an include cycle ends.
	maxIncluded = 200
	// maxSettingsBytes limits the size of a pip.conf. Real files are far smaller.
	maxSettingsBytes = 1 << 20
	// maxPageBytes limits the size of a project's page on an index. The largest have about 20 MB.
	maxPageBytes = 128 << 20
	// maxUnhashedBytes limits the size of a file that is downloaded only to compute its hash, because such a file is held
	// in memory.
	maxUnhashedBytes = 1 << 30
	// maxRepackedBytes limits the size of a file that is embedded in a cache entry for older versions of pip, because that
	// entry is built in memory.
	maxRepackedBytes = 1 << 30
	// maxProjectFileBytes limits the size of a pyproject.toml. Real files are far smaller.
	maxProjectFileBytes = 1 << 20
	// lookupsAtOnce is how many projects are looked up at the same time. The lookups are cheap for indexes, which answer
	// from caches.
	lookupsAtOnce = 16
	// pipExitTimeout is how long the programs that pip has started may keep its output open after its end.
	pipExitTimeout = time.Second
	// keyringTimeout is the timeout for the program keyring. It is long enough for a keyring that asks another machine,
	// and ends the wait if a user never answers the keyring's prompt.
	keyringTimeout = time.Minute
)

// maxPatch is an upper bound on the patch number (the third number) of any Python release.
const maxPatch = 40
