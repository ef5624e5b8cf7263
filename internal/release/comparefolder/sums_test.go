package comparefolder

import (
	"strings"
	"testing"
)

// A list that parses has only one form, so no byte of SHA256SUMS can change unnoticed.
func FuzzParseSums(f *testing.F) {
	sum := strings.Repeat("ab", 32)
	for _, seed := range []string{
		sum + "  a\n" + sum + "  b/c\n", `\` + sum + `  a\\b\nc` + "\n", sum + "  a\r\n", sum + " *a\n", sum + "  a", strings.ToUpper(sum) + "  a\n",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		files, err := ParseSums(text)
		if again := string(Sums(files)); err == nil && again != text {
			t.Errorf("%q is read as %q", text, again)
		}
	})
}
