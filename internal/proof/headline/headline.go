// Package headline produces the first words of the report on a file. A reader may see only these words, so they include
// the report's most serious caveats. Reports in a terminal, a pipe and the browser all use this package.
package headline

import (
	"strings"

	"gavel/internal/assurance"
	"gavel/internal/proof/requirement"
)

// Verified is the headline of a file without a caveat.
const Verified = "verified"

// NotVerified begins the headline of every file that fails its check.
const NotVerified = "NOT verified"

// These caveats of a file that has passed follow the word "but".
const (
	LastStepOnly = "only the last step is counted"
	Uncompared   = "its sources are not compared"
	// RequestersCommand is for a file whose sources are the commit's, but that no job of the commit declares.
	RequestersCommand = "its command is the requester's"
	// RequestersPackages is for a job's file whose package manager takes its settings from the evidence.
	RequestersPackages = "its packages are the requester's"
	Empty              = "the file is empty"
	TrialAllowed       = "you accept a trial farm"
)

// emptySHA256 is the digest of every empty file, including a download that broke off before its first byte.
const emptySHA256 = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

// Facts are the findings of a check that add caveats to the headline.
type Facts struct {
	Bar requirement.Bar
	// TrialAllowed is true if the file passes because the reader accepts a trial farm of somebody else.
	TrialAllowed bool
	// Doubt says why the evidence would fail a strict check.
	Doubt Shortfall
	// Unnamed is true if the reader has not said which farm to trust, so only the evidence itself names the farm. Anybody
	// can start a farm that signs anything.
	Unnamed bool
	SHA256  string
	Count   *assurance.Count
	// LastStepOnly is true if the evidence covers only the last step. The steps that may have made the build's inputs are
	// missing.
	LastStepOnly bool
	// Uncompared is true if the reader has given no commit. An input that counts as a source may then be any file, also one
	// from a step that was left out.
	Uncompared bool
	// OfClaim has the caveats of the comparison with a commit.
	OfClaim []string
	// InRelease says that the file belongs to a release, but was not compared with that release's commit.
	InRelease bool
}

// String returns the headline of a file that has passed. It begins with "genuine" if a strict check would refuse the file.
func (f Facts) String() string {
	var caveats []string
	add := func(applies bool, caveat string) {
		if applies {
			caveats = append(caveats, caveat)
		}
	}
	add(f.Doubt != 0, f.Doubt.String())
	add(f.Unnamed, Unnamed.String())
	first := Verified
	if caveats != nil {
		first = "genuine"
	}
	add(f.Bar.Lowered() != "", f.Bar.Lowered())
	add(f.TrialAllowed, TrialAllowed)
	add(f.Doubt == 0 && f.Count != nil && f.Count.Validators() == 0, "no second machine counts")
	add(f.LastStepOnly, LastStepOnly)
	add(f.Uncompared, Uncompared)
	caveats = append(caveats, f.OfClaim...)
	add(f.SHA256 == emptySHA256, Empty)
	add(f.InRelease, "not as a release")
	if caveats == nil {
		return first
	}
	return first + ", but " + strings.Join(caveats, ", and ")
}
