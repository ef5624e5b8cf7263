// Package plural writes a number with the words that fit it. It knows no grammar: the caller gives both forms.
package plural

import "fmt"

// Of returns the number and the words after it: Of(1, "leaf was", "leaves were") is "1 leaf was".
func Of[N ~int | ~int32 | ~int64 | ~uint8 | ~uint16 | ~uint32 | ~uint64](n N, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}
