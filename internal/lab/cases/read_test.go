package cases

import (
	"bytes"
	"strings"
	"testing"

	"gavel/internal/testkit/userinputtest"
)

// Cases with the changes that Windows, spreadsheets and editors make are cleared alike, or refused
// with the cause.
func TestCaseAsPeopleSaveIt(t *testing.T) {
	const good = `{
  "rule": "vickrey",
  "reserve": 10,
  "seller_bids": [{"id": "a", "price": 1}, {"id": "b", "price": 3}]
}
`
	userinputtest.Hold(t, userinputtest.JSONWays(good), func(raw []byte) (Result, error) {
		one, err := Read(bytes.NewReader(raw))
		if err != nil {
			return nil, err
		}
		return Clear(one)
	})
	for _, rule := range []string{"Vickrey", " VICKREY "} {
		if got, err := Clear(&Case{Rule: rule}); err == nil || !strings.Contains(err.Error(), "seller_bids is missing") {
			t.Errorf("rule %q: %v, %v", rule, got, err)
		}
	}
	if _, err := Clear(&Case{Rule: "vikrey"}); err == nil || !strings.Contains(err.Error(), "did you mean vickrey?") {
		t.Error(err)
	}
	_, err := Read(strings.NewReader(strings.Replace(good, "reserve", "resrve", 1)))
	if err == nil || !strings.Contains(err.Error(), "did you mean reserve?") {
		t.Error(err)
	}
}
