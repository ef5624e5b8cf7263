package diff

import (
	"encoding/binary"
	"fmt"
	"strings"
	"time"
)

// These constants define how close to a known time a number must be to count as a timestamp. Four random bytes are that
// close with a chance of 1 in 550.
const (
	beforeSeconds = 90 * 24 * 60 * 60
	afterSeconds  = 24 * 60 * 60
)

// timeFormats lists the binary formats of timestamps: counted from 1970, from 1904 as in fonts and films, or from 1601 as in
// Windows. Only the first format is tried for four-byte numbers, because such numbers often match by chance.
var timeFormats = []struct {
	perSecond, epoch int64 // epoch is in seconds before 1970
	note             string
}{
	{1, 0, "a Unix time"}, {1e3, 0, "a Unix time"}, {1e6, 0, "a Unix time"}, {1e9, 0, "a Unix time"},
	{1, 2_082_844_800, "seconds since 1904"}, {1e7, 11_644_473_600, "a time of Windows"},
}

// findTimestamp tries to read the aligned words around the differing bytes as timestamps, in both byte orders. It returns a
// finding if both sides have a plausible time.
func (s *session) findTimestamp(x, y []byte, at, n int, base int64) (Finding, bool) {
	aligned := func(to int64) int64 { return (base+int64(at))&^(to-1) - base }
	for _, word := range []struct{ from, width int64 }{{aligned(8), 8}, {aligned(4), 8}, {aligned(4) - 4, 8}, {aligned(4), 4}} {
		from, to := word.from, word.from+word.width
		if from < 0 || int64(at+n) > to || to > int64(len(x)) || to > int64(len(y)) {
			continue
		}
		for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
			for i, c := range timeFormats {
				if word.width == 4 && i > 0 {
					break
				}
				a, okA := s.decodeTime(x[from:to], order, c.perSecond, c.epoch)
				b, okB := s.decodeTime(y[from:to], order, c.perSecond, c.epoch)
				if okA && okB {
					return Finding{Cause: Timestamp, A: showTime(a), B: showTime(b), Note: fmt.Sprintf("%s in %d bytes, %s", c.note, word.width, strings.ToLower(order.String()))}, true
				}
			}
		}
	}
	return Finding{}, false
}

// decodeTime decodes a binary timestamp, and reports whether it is near one of the times in Options.Around.
func (s *session) decodeTime(raw []byte, order binary.ByteOrder, perSecond, epoch int64) (time.Time, bool) {
	var v uint64
	if len(raw) == 4 {
		v = uint64(order.Uint32(raw))
	} else {
		v = order.Uint64(raw)
	}
	if v>>63 != 0 {
		return time.Time{}, false
	}
	seconds := int64(v)/perSecond - epoch
	for _, near := range s.around {
		if seconds >= near-beforeSeconds && seconds <= near+afterSeconds {
			return time.Unix(seconds, int64(v)%perSecond*(1e9/perSecond)), true
		}
	}
	return time.Time{}, false
}
