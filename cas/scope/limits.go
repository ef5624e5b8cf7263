package scope

import "time"

// markerShared is for how long new grants are links to one file.
const markerShared = time.Second

// maxCachedDigests limits what Reaches keeps: 64 bytes each, so 128 MiB.
const maxCachedDigests = 2 << 20

// maxKnownGrants limits the grants that are held in memory, with some 70 bytes each.
const maxKnownGrants = 1 << 18

// maxJournaledGrants bounds the grants of one call that go through the journal. For more, one sync of
// their directory takes less time.
const maxJournaledGrants = 256
