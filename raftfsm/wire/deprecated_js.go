package wire

import "crypto/ed25519"

// UseEd25519 ignores its argument.
//
// Deprecated: [VerifySignature] uses ed25519.Verify on every platform.
func UseEd25519(func(key ed25519.PublicKey, msg, sig []byte) bool) {}
