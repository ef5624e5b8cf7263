package check

const (
	// maxEntries limits the total number of entries in all steps' directories. A directory counts once for each path at
	// which it appears, so a small proof cannot expand to a huge graph.
	maxEntries = 8_000_000
	// freeEntries is the number of entries that every proof may have. Each byte of its compressed blobs allows one more. An
	// entry takes about 700 bytes of memory. Honest proofs fit, because each real file adds a 32-byte incompressible digest.
	freeEntries = 250_000
	// entryBytes is the number of bytes that count as one entry. It applies to paths, and to messages that are parsed twice.
	entryBytes = 256
	// maxUploads limits the steps whose inputs are compared with the whole commit, because each comparison runs git.
	maxUploads = 1000
	// maxBriefCommandBytes limits the command that the short form of a report prints.
	maxBriefCommandBytes = 240
	// maxLinks limits the symbolic links in one path of a commit, as Linux does.
	maxLinks = 40
	// maxBriefFailures is how many failures the short form of a report prints.
	maxBriefFailures = 10
	// maxShownBytes limits a path or an argument in a report's text.
	maxShownBytes = 400
)
