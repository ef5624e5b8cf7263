package pack

import "time"

const (
	// MaxBlobBytes is the largest blob that a cache or a store takes.
	MaxBlobBytes = 64 << 10
	// packBytes is about how large a pack becomes before the next one is begun. The least recently
	// used pack is removed as a whole.
	packBytes = 32 << 20
	// packBlobs is the same for the number of its blobs.
	packBlobs = maxBlobs / 16
	// keptBufferBytes is the largest buffer that is kept for the next write.
	keptBufferBytes = 2 << 20
	// maxBlobs and maxPacks limit a cache beside its size, because each blob takes some 80 bytes of
	// memory, and each pack an open file. The largest input tree has a million files.
	maxBlobs = 1 << 20
	maxPacks = 512
)

// Limits of a Store.
const (
	// MaxStoredBlobs limits its catalog, which takes some 130 bytes a blob in the memory of each process.
	MaxStoredBlobs = 1 << 20
	// tidyBytes is how much a process adds again before it looks for packs to free.
	tidyBytes = 64 << 20
	// readsWait is how long reads are gathered before they are recorded as uses.
	readsWait = time.Second
	// mergedBytes is about how large a pack is that takes the live blobs of others.
	mergedBytes = 4 << 20
	// At most maxOpenPacks stay open between reads, and for at most openFor.
	maxOpenPacks = 128
	openFor      = 5 * time.Second
	// One read takes as long as copying readCostBytes. An open pack is read whole when its reads have taken as long
	// as that will, while such packs have at most maxHeldBytes together.
	readCostBytes = 8 << 10
	maxHeldBytes  = 32 << 20
)

const packSuffix = ".pack"
