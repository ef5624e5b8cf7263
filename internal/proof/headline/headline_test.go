package headline

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"gavel/internal/assurance"
)

func TestTheGravestCaveatsComeFirst(t *testing.T) {
	empty, alone := fmt.Sprintf("%x", sha256.Sum256(nil)), &assurance.Count{Machines: 1, Warm: 2}
	for want, f := range map[string]Facts{
		"verified": {Count: &assurance.Count{Machines: 2}},
		"genuine, but from a farm that you have not named":                      {Unnamed: true, SHA256: empty, InRelease: true},
		"genuine, but not built again, and from a farm that you have not named": {Doubt: "not built again", Unnamed: true, Count: alone},
		"verified, but no second machine counts":                                {Count: alone},
		"verified, but the file is empty, and not as a release":                 {SHA256: empty, InRelease: true},
	} {
		if got := f.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
