package diff

import (
	"encoding/binary"
	"testing"
)

func TestOnlyAddressesOfMovedDataMayDiffer(t *testing.T) {
	const textAt, stays, moved, by = 0x1000, 0x2000, 0x3000, 16
	m := moves{{stays, stays, 0x100}, {moved, moved + by, 0x100}}
	code := func(target uint32) []byte { // LEA target, AX; RET
		return append(binary.LittleEndian.AppendUint32([]byte{0x48, 0x8d, 0x05}, target-textAt-7), 0xc3)
	}
	word := func(target uint32) []byte { return binary.LittleEndian.AppendUint64(nil, uint64(target)) }
	for _, c := range []struct {
		name string
		a, b uint32
		same bool
	}{
		{"data that stays", stays + 8, stays + 8, true},
		{"data that has moved", moved + 32, moved + 32 + by, true},
		{"an address that has not followed its data", moved + 32, moved + 32, false},
		{"other data that has moved", moved + 32, moved + 64 + by, false},
		{"other data that stays", stays + 8, stays + 8 + by, false},
	} {
		if err := m.compareAMD64(code(c.a), code(c.b), textAt, textAt); (err == nil) != c.same {
			t.Errorf("code with %s: %v", c.name, err)
		}
		if err := (&pairReader{x: word(c.a), y: word(c.b), order: binary.LittleEndian}).compareWords(8, m.equivalent); (err == nil) != c.same {
			t.Errorf("a word with %s: %v", c.name, err)
		}
	}
	other := code(moved + by)
	other[len(other)-1] = 0x90
	if m.compareAMD64(code(moved), other, textAt, textAt) == nil {
		t.Error("another instruction behind a moved address is not seen")
	}
}
