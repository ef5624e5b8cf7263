package farmtls

import "time"

const (
	// maxKeyBytes limits the size of a public key in PKIX DER. An Ed25519 key has 44 bytes, and a P-256 key 91.
	maxKeyBytes = 512
	// handshakeTimeout limits how long a peer may take for a TLS handshake that it has begun. It applies to connections for
	// which nothing else sets a limit.
	handshakeTimeout = 10 * time.Second
	// reportEvery is the shortest time between two reports of refused connections. Programs that are
	// refused usually try again at once.
	reportEvery = time.Minute
)
