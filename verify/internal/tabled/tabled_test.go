package tabled

import (
	"crypto/ed25519"
	"crypto/sha512"
	"encoding/hex"
	"math/big"
	"slices"
	"testing"

	"filippo.io/edwards25519"
)

func scalarOf(parts ...[]byte) *edwards25519.Scalar {
	sum := sha512.Sum512(slices.Concat(parts...))
	s, _ := edwards25519.NewScalar().SetUniformBytes(sum[:])
	return s
}

// Implementations of Ed25519 differ where the key or R has a part of small order.
func TestPointsOfMixedOrder(t *testing.T) {
	raw, _ := hex.DecodeString("26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05")
	eighth, err := new(edwards25519.Point).SetBytes(raw)
	if err != nil {
		t.Fatal(err)
	}
	var v Verifier
	secret, answers := scalarOf(), map[bool]int{}
	a := new(edwards25519.Point).ScalarBaseMult(secret)
	for range 8 {
		key := a.Add(a, eighth).Bytes()
		v.learn(key)
		for n := range byte(8) {
			msg := []byte{n}
			nonce := scalarOf(key, msg)
			r := new(edwards25519.Point).ScalarBaseMult(nonce)
			for range 8 {
				sig := r.Add(r, eighth).Bytes()
				sig = append(sig, edwards25519.NewScalar().MultiplyAdd(scalarOf(sig, key, msg), secret, nonce).Bytes()...)
				want := ed25519.Verify(key, msg, sig)
				if answers[want]++; v.accepts(key, msg, sig) != want {
					t.Fatalf("key %x, signature %x: want %t", key, sig, want)
				}
			}
		}
	}
	if answers[true] < 32 || answers[false] < 32 {
		t.Errorf("too few of one answer: %v", answers)
	}
}

func FuzzSameAnswers(f *testing.F) {
	private := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	key, msg := private.Public().(ed25519.PublicKey), []byte("a command")
	sig := ed25519.Sign(private, msg)
	var v Verifier
	for range tableAfter {
		v.Verify(key, msg, sig)
	}
	for i := range sig {
		changed := slices.Clone(sig)
		changed[i] ^= 1 << (i % 8)
		f.Add(msg, changed)
		f.Add(sig[:i], sig[:i])
	}
	// S plus the group's order keeps the equation, and must be refused.
	order, _ := new(big.Int).SetString("1000000000000000000000000000000014def9dea2f79cd65812631a5cf5d3ed", 16)
	s := slices.Clone(sig[32:])
	slices.Reverse(s)
	slices.Reverse(order.Add(order, new(big.Int).SetBytes(s)).FillBytes(s))
	f.Add(msg, slices.Concat(sig[:32], s))
	f.Add([]byte("another"), sig)
	f.Fuzz(func(t *testing.T, msg, sig []byte) {
		for _, sig := range [][]byte{sig, ed25519.Sign(private, msg)} {
			if want := ed25519.Verify(key, msg, sig); v.accepts(key, msg, sig) != want || v.Verify(key, msg, sig) != want {
				t.Errorf("signature %x: want %t", sig, want)
			}
		}
	})
}
