package buildoptions

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"gavel/api/refusal"
	"gavel/raftfsm/escrow"
	"gavel/verify/attest"
)

// ParseEnv reads NAME=VALUE pairs, and sorts them by name.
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

// ParseCredits reads an amount. If it is too large, the error says what the highest amount is.
func ParseCredits(text string) (escrow.Credits, error) {
	v, err := escrow.Parse(text)
	switch {
	case errors.Is(err, escrow.ErrOverflow):
		return 0, fmt.Errorf("%.40s credits are too many: the limit is %s, which is 2^62 micro-credits", text, escrow.MaxCredits)
	case err != nil:
		return 0, fmt.Errorf("%.40q is not an amount: give credits with at most six decimals, such as 12.5", text)
	}
	return v, nil
}

// ParseAmount is ParseCredits for an amount that must not be negative.
func ParseAmount(text string) (escrow.Credits, error) {
	v, err := ParseCredits(text)
	if err == nil && v < 0 {
		err = fmt.Errorf("%s is negative", text)
	}
	return v, err
}
