package beacon

const (
	// MaxMembers is the maximum size of a group. A limit is needed because every deal has a share for every member, so a
	// ceremony writes n² ciphertexts to the log. Raft clusters have at most 9 members.
	MaxMembers = 31
	// MaxBatch is the maximum number of signatures in one call of VerifyBatch. It is enough for one Raft entry, and takes
	// about a second on one core.
	MaxBatch = 4096
	// maxFileBytes is the maximum size of a share file or dealing file. It is enough for the largest dealing, which has 16
	// coefficients of 32 bytes in base64.
	maxFileBytes = 4096
)
