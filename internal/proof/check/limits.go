package check

const (
	// maxEntries limits the entries of all steps' directories together. A directory counts once for each path at
	// which it lies, so a small proof cannot unfold into a huge graph.
	maxEntries = 8_000_000
	// freeEntries is how many entries any proof may have. A proof gets one more entry for each byte of its compressed blobs. An
	// entry takes about 700 bytes of memory. A real file adds at least its digest, 32 bytes that do not compress.
	freeEntries = 250_000
	// entryBytes is how many bytes of a path, or of a message that is parsed again, count as one entry.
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
