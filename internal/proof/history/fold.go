package history

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"strings"
)

// A summary is base64 of JSON, which has digests and signatures in hex. The transcript beside it has the same ones
// as bytes. So a block is folded before it is compressed: long runs of base64, and then of hex, become the bytes that
// they stand for. zstd then finds the repetitions.

// spelling is a way to write bytes as text, in which every group of letters stands for other bytes.
type spelling struct {
	letter       [256]bool
	group, least int // letters of a group, and of the shortest run that is folded
	decode       func(dst, text []byte) ([]byte, error)
	encode       func(dst, raw []byte) []byte
}

func lettersOf(alphabet string) (is [256]bool) {
	for b := range is {
		is[b] = strings.IndexByte(alphabet, byte(b)) >= 0
	}
	return is
}

var (
	inBase64 = spelling{
		lettersOf("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"), 4, 256,
		base64.StdEncoding.AppendDecode, base64.StdEncoding.AppendEncode,
	}
	inHex = spelling{lettersOf("0123456789abcdef"), 2, 32, hex.AppendDecode, hex.AppendEncode}
)

// foldSlack bounds how much longer fold makes a block: a run saves more than the two lengths that it adds.
const foldSlack = 4 * binary.MaxVarintLen32

func fold(plain []byte) []byte { return inHex.fold(inBase64.fold(plain)) }

// unfold reverses fold. It returns false for anything that does not unfold to size bytes.
func unfold(folded []byte, size int) ([]byte, bool) {
	half, ok := inHex.unfold(folded, size+foldSlack)
	if !ok {
		return nil, false
	}
	plain, ok := inBase64.unfold(half, size)
	return plain, ok && len(plain) == size
}

// fold returns parts, each after its length as a uvarint: in turn bytes as they are, and the bytes of a run.
func (s *spelling) fold(in []byte) []byte {
	out, done := make([]byte, 0, len(in)+foldSlack), 0
	add := func(part []byte) { out = append(binary.AppendUvarint(out, uint64(len(part))), part...) }
	for from := 0; from < len(in); {
		to := from
		for to < len(in) && s.letter[in[to]] {
			to++
		}
		if n := to - from; n >= s.least {
			run := in[from : to-n%s.group]
			raw, _ := s.decode(nil, run) // whole groups of letters always decode
			add(in[done:from])
			add(raw)
			done = from + len(run)
		}
		from = to + 1
	}
	add(in[done:])
	return out
}

// unfold reverses s.fold, and gives up after most bytes.
func (s *spelling) unfold(in []byte, most int) ([]byte, bool) {
	out := make([]byte, 0, most)
	for run := false; len(in) > 0 && len(out) <= most; run = !run {
		n, width := binary.Uvarint(in)
		if width <= 0 || n > uint64(len(in)-width) {
			return nil, false
		}
		part := in[width:][:n]
		in = in[width+len(part):]
		if run {
			out = s.encode(out, part)
		} else {
			out = append(out, part...)
		}
	}
	return out, len(out) <= most
}
