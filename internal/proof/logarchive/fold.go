package logarchive

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"strings"
)

// A summary is base64 of JSON, which has digests and signatures in hex. The transcript beside it has the same ones
// as bytes. So a block is folded before it is compressed: long runs of base64, and then of hex, become the bytes that
// they stand for. zstd then finds the repetitions.

// textEncoding is a binary-to-text encoding, such as hex or base64. Every complete group of its letters decodes to a unique
// sequence of bytes.
type textEncoding struct {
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
	inBase64 = textEncoding{
		lettersOf("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"), 4, 256,
		base64.StdEncoding.AppendDecode, base64.StdEncoding.AppendEncode,
	}
	inHex = textEncoding{lettersOf("0123456789abcdef"), 2, 32, hex.AppendDecode, hex.AppendEncode}
)

// foldSlack is the maximum number of bytes by which fold, which decodes hex and base64 text before compression, can
// lengthen a block. The limit does not grow with the input, because decoding a stretch of text always saves more bytes
// than its two length prefixes add.
const foldSlack = 4 * binary.MaxVarintLen32

func fold(plain []byte) []byte { return inHex.fold(inBase64.fold(plain)) }

// unfold restores the hex and base64 text that the function fold has decoded. It returns false unless the restored data
// has exactly the given size.
func unfold(folded []byte, size int) ([]byte, bool) {
	half, ok := inHex.unfold(folded, size+foldSlack)
	if !ok {
		return nil, false
	}
	plain, ok := inBase64.unfold(half, size)
	return plain, ok && len(plain) == size
}

// fold shrinks the input by decoding its long runs of encoded text. The result is a sequence of parts, each preceded by
// its length as a uvarint. The parts alternate between unchanged bytes and the decoded bytes of a run.
func (s *textEncoding) fold(in []byte) []byte {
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

// unfold reverses s.fold. It returns false if the input is malformed, or if the output would exceed `maximum` bytes.
func (s *textEncoding) unfold(in []byte, maximum int) ([]byte, bool) {
	out := make([]byte, 0, maximum)
	for run := false; len(in) > 0 && len(out) <= maximum; run = !run {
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
	return out, len(out) <= maximum
}
