package buildoptions

import (
	"slices"
	"strings"
	"testing"

	"gavel/raftfsm/escrow"
	"gavel/verify/attest"
)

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

func TestATooLargeAmountNamesTheLimit(t *testing.T) {
	if _, err := ParseCredits("99999999999999"); err == nil || !strings.Contains(err.Error(), "the limit is 4611686018427.387904") {
		t.Errorf("an amount: %v", err)
	}
	if v, err := ParseCredits("4611686018427.387904"); err != nil || v != escrow.MaxCredits {
		t.Errorf("the largest amount: %v, %v", v, err)
	}
}
