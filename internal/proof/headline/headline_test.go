package headline

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"gavel/internal/assurance"
	"gavel/internal/proof/requirement"
)

func TestTheGravestCaveatsComeFirst(t *testing.T) {
	empty, alone := fmt.Sprintf("%x", sha256.Sum256(nil)), &assurance.Count{Machines: 1, Warm: 2}
	for want, f := range map[string]Facts{
		"verified": {Count: &assurance.Count{Machines: 2}},
		"genuine, but from a farm that you have not named, and the file is empty, and not as a release": {Unnamed: true, SHA256: empty, InRelease: true},
		"genuine, but not built again, and from a farm that you have not named":                         {Doubt: NotRebuilt, Unnamed: true, Count: alone},
		"verified, but you demand only 1 validator, and its sources are not compared":                   {Bar: requirement.Bar{Validators: 1}, Uncompared: true},
		"verified, but you accept one machine":                                                          {Bar: requirement.Bar{Validators: requirement.NoValidators}},
		"verified, but you have turned --strict off, and you accept a trial farm":                       {Bar: requirement.Bar{Lax: true}, TrialAllowed: true},
		"verified, but no second machine counts":                                                        {Count: alone},
		"verified, but the file is empty, and not as a release":                                         {SHA256: empty, InRelease: true},
	} {
		if got := f.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
