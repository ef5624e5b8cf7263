// Package failure classifies the failures in a dossier's report. A failure is a plain sentence, and this package
// attaches a Kind to it without parsing the sentence. The kinds appear neither in the report's exported names nor in
// its JSON.
package failure

import "errors"

// Kind classifies a failure that does not necessarily mean that the evidence was tampered with.
type Kind int

const (
	Other         Kind = iota
	Disowned           // the record is genuine, and says that the result failed or was withdrawn
	UnknownSigner      // none of the known keys signed the bundle
	UnknownOwner       // a key of the transcript signed the bundle, but nothing vouches for the transcript
	Lost               // the record comes from a part of the log that a recovery has dropped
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

// Kinds stores the Kind of each marked failure. A report embeds it, so that Mark and KindOf accept the report.
type Kinds struct{ byFailure map[string]Kind }

func (k *Kinds) kinds() *Kinds { return k }

type report interface{ kinds() *Kinds }

// Mark records the kind of one of a report's failures.
func Mark(r report, failure string, kind Kind) {
	k := r.kinds()
	if k.byFailure == nil {
		k.byFailure = map[string]Kind{}
	}
	k.byFailure[failure] = kind
}

// KindOf returns the kind of one of a report's failures.
func KindOf(r report, failure string) Kind { return r.kinds().byFailure[failure] }
