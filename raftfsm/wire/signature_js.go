package wire

import "crypto/ed25519"

// UseEd25519 replaces ed25519.Verify, which is slow in WebAssembly, with a function that must give
// the same answers. The rules for keys stay as they are. It exists only in browsers, so no replica
// can call it.
func UseEd25519(verify func(key ed25519.PublicKey, msg, sig []byte) bool) { ed25519Equation = verify }
