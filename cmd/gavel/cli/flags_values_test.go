package cli

import (
	"testing"
)

func TestParseBytes(t *testing.T) {
	for text, want := range map[string]int64{
		"1": 1, "4096": 4096, "1k": 1024, "512MiB": 512 << 20, "512mib": 512 << 20, "4G": 4 << 30, "4GB": 4e9, "1.5GiB": 3 << 29, "0.5k": 512, "2 GiB": 2 << 30,
		"": -1, "0": -1, "-1": -1, "G": -1, "1.2.3": -1, "1e3": -1, "1/2G": -1, "ten": -1, "0.5": -1, "9999999999T": -1, "1Gi": -1, "0x10": -1, "+1": -1,
	} {
		got, err := ParseBytes(text)
		if want < 0 && err == nil || want >= 0 && (err != nil || got != want) {
			t.Errorf("parseBytes(%q) = %d, %v; want %d", text, got, err, want)
		}
	}
}

func FuzzParseBytes(f *testing.F) {
	for _, s := range []string{"1", "512MiB", "1.5GB", "", "9999999999999999999T", "1/3k"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if n, err := ParseBytes(s); err == nil && n <= 0 {
			t.Errorf("parseBytes(%q) = %d", s, n)
		}
	})
}
