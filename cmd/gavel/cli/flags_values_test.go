package cli

import (
	"slices"
	"testing"

	"gavel/verify/attest"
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

func TestParsePercent(t *testing.T) {
	for text, want := range map[string]uint32{
		"100%": 1_000_000, "5%": 50_000, "0.5%": 5_000, "0.0001%": 1,
		"0%": 0, "5": 0, "101%": 0, "-5%": 0, "0.00001%": 0, "%": 0, "five%": 0,
	} {
		got, err := ParsePercent(text)
		if (err != nil) != (want == 0) || got != want {
			t.Errorf("parsePercent(%q) = %d, %v; want %d", text, got, err, want)
		}
	}
}

func TestParseThousandths(t *testing.T) {
	for text, want := range map[string]int64{"1": 1000, "1.5": 1500, "0.001": 1, "0": 0, "-1": 0, "1.0001": 0, "two": 0} {
		got, err := ParseThousandths(text)
		if (err != nil) != (want == 0) || got != want {
			t.Errorf("parseThousandths(%q) = %d, %v; want %d", text, got, err, want)
		}
	}
}

func TestParseEnv(t *testing.T) {
	got, err := ParseEnv([]string{"B=2=3", "A="})
	if want := []attest.EnvVar{{Name: "A"}, {Name: "B", Value: "2=3"}}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
	for _, bad := range [][]string{{"A"}, {"=1"}, {"A=1", "A=2"}} {
		if got, err := ParseEnv(bad); err == nil {
			t.Errorf("parseEnv(%q) = %v", bad, got)
		}
	}
}
