package beacon

import (
	bls "github.com/consensys/gnark-crypto/ecc/bls12-381"

	"gavel/raftfsm/beacon/internal/narrow"
)

// acceptsQuickly makes the checks of VerifyBatch with arithmetic that suits WebAssembly. If it returns
// false, the library decides and names the fault.
func acceptsQuickly(key *bls.G2Affine, msgs [][]byte, sigs []Signature, coefficients [][coefficientBytes]byte) bool {
	sig, ok := narrow.SumOfSignatures(sigs, coefficients)
	if !ok {
		return false
	}
	hash, err := narrow.SumOfHashes(msgs, signatureDST, coefficients)
	return err == nil && pairs(&sig, &hash, key)
}
