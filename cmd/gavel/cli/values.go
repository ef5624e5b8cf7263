package cli

import (
	"errors"
	"slices"
	"strings"

	"gavel/api/refusal"
	"gavel/internal/base/quantity"
	"gavel/raftfsm/escrow"
	"gavel/verify/attest"
)

func ParseEnv(list []string) ([]attest.EnvVar, error) {
	var out []attest.EnvVar
	for _, v := range list {
		name, value, ok := strings.Cut(v, "=")
		if !ok || name == "" {
			return nil, refusal.Malformed("--env %q: want NAME=VALUE", v)
		}
		out = append(out, attest.EnvVar{Name: name, Value: value})
	}
	slices.SortStableFunc(out, func(a, b attest.EnvVar) int { return strings.Compare(a.Name, b.Name) })
	for i := range out[:max(len(out)-1, 0)] {
		if out[i].Name == out[i+1].Name {
			return nil, refusal.Malformed("--env sets %s twice", out[i].Name)
		}
	}
	return out, nil
}

// ParsePercent reads "5%" or "0.5%" as parts per million.
func ParsePercent(text string) (uint32, error) {
	number, ok := strings.CutSuffix(text, "%")
	micro, err := escrow.Parse(number) // exact decimals with six places
	if !ok || err != nil || micro < 100 || micro > 100*escrow.One || micro%100 != 0 {
		return 0, refusal.Malformed("--verify %q: want a share above 0%% and up to 100%%, such as 5%%, with at most four decimals", text)
	}
	return uint32(micro / 100), nil
}

// ParseThousandths reads "1.5" as 1500.
func ParseThousandths(text string) (int64, error) {
	micro, err := escrow.Parse(text)
	if err != nil || micro <= 0 || micro%1000 != 0 {
		return 0, errors.New("want a number above 0 with at most three decimals")
	}
	return int64(micro / 1000), nil
}

// ParseBytes reads "512MiB", "4G", "1.5GB": units with an i, or one letter, are
// powers of 1024.
func ParseBytes(text string) (int64, error) { return quantity.Bytes(text, 1) }

// tests is the flag --tests.
type tests bool

// Tests returns the flag --tests, which sets *once.
func Tests(once *bool) *tests { return (*tests)(once) }

// String, Set and Type implement pflag's Value.
func (t *tests) String() string {
	if *t {
		return "once"
	}
	return "verify"
}

// Set reads once or verify.
func (t *tests) Set(text string) error {
	if text != "once" && text != "verify" {
		return errors.New("want once or verify")
	}
	*t = text == "once"
	return nil
}

// Type names the value in the manual.
func (t *tests) Type() string { return "HOW" }
