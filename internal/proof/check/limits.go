package check

const (
	// maxEntries limits the total number of entries in all steps' directories. A directory counts once for each path at
	// which it appears, so a small proof cannot expand to a huge graph.
	maxEntries = 8_000_000
	// freeEntries is the number of directory entries that every proof may have. A proof may have one more entry for each byte of its
	// compressed blobs. This limit bounds memory, since an entry takes about 700 bytes. Honest proofs stay below the limit, because each
	// real file adds a 32-byte digest that cannot be compressed.
	freeEntries = 250_000
	// entryBytes converts bytes into units of work. The work of checking a proof is limited, and is measured in directory
	// entries. Each entryBytes bytes of a path, or of a blob that is parsed again, count as one entry.
	entryBytes = 256
	// maxUploads limits the steps whose input is a whole project directory, because comparing each with the commit runs git.
	maxUploads = 1000
	// maxDerivations limits the steps that are compared with a job's action, for the same reason.
	maxDerivations = 4096
	// maxBriefCommandBytes limits the command that the short form of a report prints.
	maxBriefCommandBytes = 240
	// maxLinks limits the symbolic links that are followed to resolve one path of a commit. Linux has the same limit.
	maxLinks = 40
	// maxBriefFailures is how many failures the short form of a report prints.
	maxBriefFailures = 10
	// maxShownBytes limits a path or an argument in a report's text.
	maxShownBytes = 400
)

// maxNamedInputs limits how many inputs a short report names among those that only the CI job vouches for. There can be
// many, because Bazel may write a file of arguments for each command.
const maxNamedInputs = 20
