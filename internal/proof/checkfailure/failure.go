// Package checkfailure classifies the failures of a report. A failure is a plain sentence, and this package attaches a Kind
// to it without parsing the sentence. A report's verdict follows from the kinds of its failures.
package checkfailure

import (
	"errors"
	"slices"

	"gavel/internal/proof/headline"
	"gavel/internal/proof/requirement"
)

// Kind classifies a failure that does not necessarily mean that the evidence was tampered with.
type Kind int

const (
	Other         Kind = iota
	Disowned           // the record is genuine, and says that the result failed or was withdrawn
	UnknownSigner      // none of the known keys signed the bundle
	UnknownOwner       // a key of the transcript signed the bundle, but nothing vouches for the transcript
	Lost               // the record comes from a part of the log that a recovery has dropped
	Shortfall          // the evidence is genuine, but below the reader's bar
)

// ErrLost is wrapped by the errors of the kind Lost. The id of the recovery follows its text.
var ErrLost = errors.New("is from a part of the log that the farm lost in recovery")

// KindOfError returns the kind of the failure that err describes.
func KindOfError(err error) Kind {
	if errors.Is(err, ErrLost) {
		return Lost
	}
	return Other
}

// Kinds stores the Kind of each marked failure. A report embeds it, so that this package's functions accept the report.
type Kinds struct{ byFailure map[string]mark }

type mark struct {
	kind      Kind
	shortfall headline.Shortfall // if that is the kind
}

func (k *Kinds) kinds() *Kinds { return k }

type report interface{ kinds() *Kinds }

// Mark records the kind of one of a report's failures.
func Mark(r report, failure string, kind Kind) { r.kinds().set(failure, mark{kind: kind}) }

func (k *Kinds) set(failure string, m mark) {
	if k.byFailure == nil {
		k.byFailure = map[string]mark{}
	}
	k.byFailure[failure] = m
}

// KindOf returns the kind of one of a report's failures.
func KindOf(r report, failure string) Kind { return r.kinds().byFailure[failure].kind }

// ShortfallOf says how one of a report's failures falls short. It returns 0 for a failure of another kind.
func ShortfallOf(r report, failure string) headline.Shortfall {
	return r.kinds().byFailure[failure].shortfall
}

// Add returns a report's failures with one more. The new failure comes before all shortfalls, because a reader may see
// only the first failure.
func Add(r report, failures []string, failure string) []string {
	at := len(failures)
	for at > 0 && KindOf(r, failures[at-1]) == Shortfall {
		at--
	}
	return slices.Insert(failures, at, failure)
}

// AddShortfall returns a report's failures with one more of the kind Shortfall, unless the report has that one.
func AddShortfall(r report, failures []string, s headline.Shortfall, failure string) []string {
	if KindOf(r, failure) == Shortfall {
		return failures
	}
	r.kinds().set(failure, mark{Shortfall, s})
	return append(failures, failure)
}

// Merge returns a report's failures with those of another report, whose shortfalls stay shortfalls. Each added failure
// begins with prefix.
func Merge(r report, failures []string, other report, others []string, prefix string) []string {
	for _, failure := range others {
		if KindOf(other, failure) == Shortfall {
			failures = AddShortfall(r, failures, ShortfallOf(other, failure), prefix+failure)
		} else {
			failures = Add(r, failures, prefix+failure)
		}
	}
	return failures
}

// Grave returns a report's failures without its shortfalls.
func Grave(r report, failures []string) []string {
	return slices.DeleteFunc(slices.Clone(failures), func(failure string) bool { return KindOf(r, failure) == Shortfall })
}

// VerdictOf returns the verdict of a report with these failures.
func VerdictOf(r report, failures []string) requirement.Verdict {
	switch {
	case len(failures) == 0:
		return requirement.Verified
	case slices.ContainsFunc(failures, func(failure string) bool { return KindOf(r, failure) != Shortfall }):
		return requirement.Failed
	}
	return requirement.Unconfirmed
}
