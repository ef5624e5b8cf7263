package scope

// maxCachedDigests limits what Reaches keeps: 72 bytes each, so 144 MiB.
const maxCachedDigests = 2 << 20

// blobOverheadBytes is what a blob takes of the room in Set.Beyond beside its content. It bounds the number of reads.
const blobOverheadBytes = 256
