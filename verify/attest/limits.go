package attest

const (
	// MaxBundleBytes limits a bundle's size. The limit is enough for a result with a few hundred thousand
	// files. Parsing a bundle needs several times its size in memory.
	MaxBundleBytes = 64 << 20
	// maxFrameBytes limits the size of a bundle without its payload. Apart from the payload, the log's checkpoint is the largest part.
	maxFrameBytes = 4 * maxCheckpointBytes
	// maxClaimBytes limits the length of each text that a report quotes from a statement.
	maxClaimBytes = 256
	// MaxLeafBytes limits the size of a statement's log entry. The digest, signature and key take less
	// than 1 KiB in base64.
	MaxLeafBytes = 4 << 10
	// MaxWithheldBytes limits the size of the file that reveals a secret command (see Withheld). A command takes at most a few hundred KiB.
	MaxWithheldBytes = 4 << 20
	// maxProofHashes is the maximum length of an inclusion proof: the depth of a tree with 2⁶⁴ leaves.
	maxProofHashes = 64
	// maxCheckpointBytes limits a checkpoint, as tlog.MaxNoteBytes does.
	maxCheckpointBytes = 128 << 10
)
