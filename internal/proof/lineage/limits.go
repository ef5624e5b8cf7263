package lineage

const (
	// MaxProofBytes limits a proof's file, and MaxBodyBytes its content when inflated. A reader holds both in
	// memory, and a browser gives a page about 2 GiB.
	MaxProofBytes = 256 << 20
	MaxBodyBytes  = 512 << 20
	// maxRatio limits the compression ratio of a proof's body, if the body is larger than freeBodyBytes. Proofs consist
	// mostly of digests, so their ratio is below 20. Deflate itself allows a ratio of 1,032.
	maxRatio      = 200
	freeBodyBytes = 16 << 20
	// A proof file of up to smallProofBytes may have a body of at most smallBodyBytes. So gavel, which needs about 70 MiB
	// itself, can reject a malicious small file within 256 MiB of memory.
	smallProofBytes, smallBodyBytes = 1 << 20, 160 << 20

	// A proof file may contain freeRecords records, plus one for every recordBytes of the file's size. This bounds memory,
	// because a reader needs a few hundred bytes for each record. Honest proofs stay within the limit, because each record
	// contains an incompressible 32-byte digest.
	freeRecords = 10_000
	recordBytes = 16
	// These constants give expensive items more weight in the limit on records. A build or a refuted step counts as several
	// records, because checking it takes longer. The genesis and a refuted manifest count according to their size, because
	// they are parsed although no trusted key has signed them.
	buildRecords, refutedRecords           = 4, 8
	genesisRecordBytes, refutedRecordBytes = 64, 128

	// MaxSteps limits both the number of builds and the number of steps in a proof.
	MaxSteps = 200_000
	// maxBlobs limits the actions, commands and directories of a proof.
	maxBlobs = 4_000_000
	// maxProvenances limits the number of workers' provenance statements for one build. A dossier has the same limit.
	maxProvenances = 256
	// maxCommitBytes is the length of a SHA-256 in hex.
	maxCommitBytes = 64
	// maxJobs limits the jobs of a release, as gavel.toml does. maxNameBytes limits a tag and a job's name.
	maxJobs      = 256
	maxNameBytes = 4096

	// MaxDepth and MaxEntries limit one step's tree of inputs, as the farm does. A directory that occurs twice
	// counts twice.
	MaxDepth   = 128
	MaxEntries = 1_000_000
	// MaxPathBytes limits the path of an input.
	MaxPathBytes = 4096
)
