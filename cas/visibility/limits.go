package visibility

// maxCachedDigests limits the total number of digests in the sets that Reaches caches. Each takes 72 bytes, so the
// limit is 144 MiB.
const maxCachedDigests = 2 << 20

// blobOverheadBytes is what each blob costs in the byte budget of Set.Beyond, in addition to its size. So the budget
// also limits the number of blobs, however small they are.
const blobOverheadBytes = 256
