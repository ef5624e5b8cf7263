package narrow

import (
	"crypto/sha256"
	"math/big"
	"testing"

	bls "github.com/consensys/gnark-crypto/ecc/bls12-381"
	"github.com/consensys/gnark-crypto/ecc/bls12-381/fp"
)

var testDST = []byte("a test")

func hashed(t testing.TB, msg []byte) bls.G1Affine {
	p, err := bls.HashToG1(msg, testDST)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// outside returns a point of the curve whose order divides the cofactor.
func outside(n uint64) (p bls.G1Affine) {
	q := bls.GeneratePointNotInG1(fp.NewElement(n))
	return *p.FromJacobian(&q)
}

// The factors are as far from their remainders as mul allows.
func FuzzField(f *testing.F) {
	last := new(big.Int).Sub(fp.Modulus(), big.NewInt(1)).Bytes()
	full := new(big.Int).Sub(new(big.Int).Lsh(big.NewInt(1), 380), big.NewInt(1)).Bytes()
	for _, a := range [][]byte{nil, {1}, {2}, last, full} {
		for _, k := range []int8{0, 47, -47} {
			f.Add(a, last, k, k)
			f.Add(a, full, k, -k)
		}
	}
	f.Fuzz(func(t *testing.T, rawA, rawB []byte, j, k int8) {
		x, y := limbsOf(new(fp.Element).SetBytes(rawA)), limbsOf(new(fp.Element).SetBytes(rawB))
		a, b := x.wide(), y.wide()
		x.add(&x, int64(j%48), &prime)
		y.add(&y, int64(k%48), &prime)
		var z element
		var want fp.Element
		if z.mul(&x, &y).wide() != *want.Mul(&a, &b) || z[limbs-1] < -p13-1 || z[limbs-1] > 2*p13+1 {
			t.Errorf("%v times %v is %v", x, y, z)
		}
		if z.square(&x).wide() != *want.Square(&a) {
			t.Errorf("%v squared is %v", x, z)
		}
		if z.add(&x, -12, &y).wide() != *want.SetInt64(-12).Mul(&want, &b).Add(&want, &a) {
			t.Errorf("%v minus 12 times %v is %v", x, y, z)
		}
		if again := narrowed(&a); again.wide() != a {
			t.Errorf("%v changes on its way", &a)
		}
	})
}

func FuzzDecode(f *testing.F) {
	for n := range uint64(4) {
		good, small := hashed(f, []byte{byte(n)}), outside(n+1)
		for _, p := range []*bls.G1Affine{&good, &small, new(bls.G1Affine).Add(&good, &small)} {
			raw := p.Bytes()
			f.Add(raw[:])
		}
		for flags := range byte(8) {
			raw := good.Bytes()
			raw[0] = raw[0]&^flagBits | flags<<5
			f.Add(raw[:])
			f.Add([]byte{flags << 5, fp.Bytes - 1: byte(n)}) // the identity, a point of order 3, and x without a point
		}
	}
	for n := byte(0); ; n++ { // a good point, with p added to its x
		p := hashed(f, []byte{n})
		if x := new(big.Int).Add(p.X.BigInt(new(big.Int)), fp.Modulus()); x.BitLen() <= fp.Bits {
			raw := x.FillBytes(make([]byte, fp.Bytes))
			raw[0] |= smallerY
			f.Add(raw)
			break
		}
	}
	f.Fuzz(func(t *testing.T, some []byte) {
		var raw [fp.Bytes]byte
		copy(raw[:], some)
		var want bls.G1Affine
		_, err := want.SetBytes(raw[:])
		got, ok := decode(raw)
		if ok != (err == nil && !want.IsInfinity() && want.Bytes() == raw) || ok && got.wide() != want {
			t.Errorf("%x: got %t, and the library says %v", raw, ok, err)
		}
	})
}

func TestMapIsTheLibrarys(t *testing.T) {
	pole := new(fp.Element).Sqrt(new(fp.Element).Neg(new(fp.Element).Inverse(&isoZ))) // Zu² = -1
	us, err := fp.Hash(nil, testDST, 32)
	if err != nil {
		t.Fatal(err)
	}
	for _, u := range append(us, fp.Element{}, fp.One(), *pole) {
		if mapToIsogenous(&u) != bls.MapToCurve1(&u) {
			t.Errorf("%v is mapped to another point", &u)
		}
	}
}

// Every message comes twice, and every other time with the same coefficient, so a bucket doubles its point.
func TestSumsAreTheLibrarys(t *testing.T) {
	var msgs [][]byte
	var sigs [][fp.Bytes]byte
	var coefficients [][CoefficientBytes]byte
	var want bls.G1Affine
	for n := range byte(24) {
		r, p := sha256.Sum256([]byte{n / 4, n % 4 / 3}), hashed(t, []byte{n / 2})
		msgs, sigs, coefficients = append(msgs, []byte{n / 2}), append(sigs, p.Bytes()), append(coefficients, [CoefficientBytes]byte(r[:]))
		want.Add(&want, p.ScalarMultiplication(&p, new(big.Int).SetBytes(r[:CoefficientBytes])))
	}
	if got, ok := SumOfSignatures(sigs, coefficients); !ok || got != want {
		t.Errorf("the signatures' sum is %v, %t", &got, ok)
	}
	if got, err := SumOfHashes(msgs, testDST, coefficients); err != nil || got != want {
		t.Errorf("the hashes' sum is %v: %v", &got, err)
	}
	sigs[1][0] ^= smallerY ^ largerY
	if got, ok := SumOfSignatures(sigs[:2], coefficients); !ok || !got.IsInfinity() {
		t.Errorf("a point and its negative give %v, %t", &got, ok)
	}
	small := outside(1)
	sigs[23] = small.Bytes()
	if _, ok := SumOfSignatures(sigs, coefficients); ok {
		t.Error("a point outside the subgroup passes")
	}
}
