package scope

// maxCachedDigests limits what Reaches keeps: 64 bytes each, so 128 MiB.
const maxCachedDigests = 2 << 20
