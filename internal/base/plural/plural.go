// Package plural writes a number with the words that fit it. It knows no grammar beyond a final s.
package plural

import "fmt"

type integer interface {
	~int | ~int32 | ~int64 | ~uint8 | ~uint16 | ~uint32 | ~uint64
}

// Of returns the number and the words after it: Of(1, "leaf was", "leaves were") is "1 leaf was".
func Of[N integer](n N, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// Count is Of for a noun whose plural adds an s: Count(2, "bid") is "2 bids".
func Count[N integer](n N, noun string) string { return Of(n, noun, noun+"s") }
