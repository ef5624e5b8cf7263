package keys

const (
	// maxKeyFileBytes limits the size of a key file. Gavel's keys take less than 300 bytes, or 700 if encrypted. Keys with
	// curve parameters and comments take a few thousand.
	maxKeyFileBytes = 64 << 10
	// maxPassphraseBytes limits a passphrase.
	maxPassphraseBytes = 1 << 10
)
