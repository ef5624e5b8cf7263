package scope

// maxCachedDigests limits the total number of digests in the sets that Reaches caches. Each takes 72 bytes, so the
// limit is 144 MiB.
const maxCachedDigests = 2 << 20

// blobOverheadBytes is added to each blob's size in Set.Beyond, which limits the number of blobs to read.
const blobOverheadBytes = 256
