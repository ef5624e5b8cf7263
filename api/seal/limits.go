package seal

const (
	// overheadBytes is the size that encryption adds to a message: the 32-byte encapsulated key and the 16-byte Poly1305
	// tag (RFC 9180 sections 7.1 and 7.3).
	overheadBytes = 32 + 16

	// MaxSealedLogChunkBytes limits the size of an encrypted chunk of a log. It is small enough to hold many chunks in
	// memory, and large enough to make the overhead negligible.
	MaxSealedLogChunkBytes = 64 << 10

	// MaxLogChunkBytes limits the size of a log chunk before encryption.
	MaxLogChunkBytes = MaxSealedLogChunkBytes - overheadBytes

	// MaxCoordinators is the largest number of coordinators for which a build.Lodgement can hold an encrypted opening.
	MaxCoordinators = 64

	// maxKeyFileBytes limits the size of a key file. The PEM of an X25519 key has about 120 bytes.
	maxKeyFileBytes = 4096
)
