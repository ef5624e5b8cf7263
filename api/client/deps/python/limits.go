package python

import "time"

const (
	// maxRequirementsBytes is far more than tools write: the longest lock files have some 2 MB.
	maxRequirementsBytes = 32 << 20
	// maxIncluded limits how many files one requirements file includes, so that a circle ends.
	maxIncluded = 200
	// maxSettingsBytes is far more than people write into pip.conf.
	maxSettingsBytes = 1 << 20
	// maxPageBytes limits a project's page on an index. The longest have some 20 MB.
	maxPageBytes = 128 << 20
	// maxUnhashedBytes limits a file that is downloaded only to find out its hash, because that is
	// done in memory.
	maxUnhashedBytes = 1 << 30
	// maxRepackedBytes limits a file that older versions of pip find in their cache only inside
	// another file, which is made in memory.
	maxRepackedBytes = 1 << 30
	// maxProjectFileBytes is far more than people write into pyproject.toml.
	maxProjectFileBytes = 1 << 20
	// lookupsAtOnce is how many projects are looked up at the same time. Indexes answer from caches.
	lookupsAtOnce = 16
	// keyringPatience is enough for a keyring that asks another machine. A person who does not
	// answer its question should see an error.
	keyringPatience = time.Minute
	// maxNesting limits the parentheses of a marker.
	maxNesting = 100
)

// maxPatch is more than the third number of any release of Python.
const maxPatch = 40
