package pack

const (
	// MaxBlobBytes is the largest blob that a cache takes.
	MaxBlobBytes = 64 << 10
	// packBytes is about how large a pack becomes before the next one is begun. The least recently
	// used pack is removed as a whole.
	packBytes = 32 << 20
	// packBlobs is about how many blobs a pack gets before the next pack is started.
	packBlobs = maxBlobs / 16
	// keptBufferBytes is the largest buffer that is kept for the next write.
	keptBufferBytes = 2 << 20
	// maxBlobs and maxPacks limit a cache in addition to its size, because each blob takes about 80 bytes of memory and
	// each pack takes an open file. The largest input tree has a million files.
	maxBlobs = 1 << 20
	maxPacks = 512
)

const packSuffix = ".pack"
