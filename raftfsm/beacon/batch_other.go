//go:build !js

package beacon

import bls "github.com/consensys/gnark-crypto/ecc/bls12-381"

// acceptsQuickly leaves every batch to the library, which is faster outside a browser: see batch_js.go.
func acceptsQuickly(*bls.G2Affine, [][]byte, []Signature, [][coefficientBytes]byte) bool {
	return false
}
