package lineage

const (
	// MaxProofBytes limits a proof's file, and MaxBodyBytes its content when inflated. A reader holds both in
	// memory, and a browser gives a page about 2 GiB.
	MaxProofBytes = 256 << 20
	MaxBodyBytes  = 512 << 20
	// maxRatio limits how much a body of more than freeBodyBytes grows when it is inflated. Proofs are full of
	// digests and grow by less than 20; deflate allows 1,032.
	maxRatio      = 200
	freeBodyBytes = 16 << 20
	// A file of up to smallProofBytes has a body of at most smallBodyBytes. So gavel, which takes about 70 MiB itself,
	// refuses it within 256 MiB.
	smallProofBytes, smallBodyBytes = 1 << 20, 160 << 20

	// A file may have freeRecords records, and one more for each recordBytes of its size. An honest record has a digest
	// of 32 bytes that do not compress, and a reader needs some hundred bytes of memory for it.
	freeRecords = 10_000
	recordBytes = 16
	// A build and a refuted step count as several records, because checking them takes longer. So do the genesis and a
	// refuted manifest, by their size, because they are parsed although no trusted key has signed them.
	buildRecords, refutedRecords           = 4, 8
	genesisRecordBytes, refutedRecordBytes = 64, 128

	// MaxSteps limits the builds of a proof, and its steps.
	MaxSteps = 200_000
	// maxBlobs limits the actions, commands and directories of a proof.
	maxBlobs = 4_000_000
	// maxProvenances limits the workers' statements about one build, as in a dossier.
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
