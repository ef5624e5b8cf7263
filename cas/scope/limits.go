package scope

import "time"

// markerShared is for how long new grants are links to one file.
const markerShared = time.Second

// maxCachedDigests limits what Reaches keeps: 64 bytes each, so 128 MiB.
const maxCachedDigests = 2 << 20

// maxKnownGrants limits the grants that are held in memory, with some 70 bytes each.
const maxKnownGrants = 1 << 18

// minListedGrants is from how many grants of one call on they are listed. Fewer share a sync with their blobs.
const minListedGrants = 32

// maxListedGrants limits the list of one account, whose further grants get files. Together, the lists of
// other accounts that are held in memory have as many, with some 130 bytes each, and are at most maxOpenLists.
const (
	maxListedGrants = 1 << 20
	maxOpenLists    = 256
	trimEvery       = 1 << 12 // uses, as lists grow
)

// maxJournaledGrants bounds the grants of one call that go through the journal. For more, one sync of
// their directory takes less time.
const maxJournaledGrants = 256
