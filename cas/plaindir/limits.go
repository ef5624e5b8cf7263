package plaindir

// readers is how many blobs are hashed at the same time. Hashing needs the processor and reading
// the disk, so it is slightly more than small machines have cores.
const readers = 4
