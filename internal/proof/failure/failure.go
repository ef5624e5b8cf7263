// Package failure gives kinds to the failures of a dossier's report, which are sentences. It never reads a sentence.
// The kinds stay out of the report's exported names and out of its JSON.
package failure

// Kind is a failure that does not mean changed evidence in every case.
type Kind int

const (
	Other         Kind = iota
	Disowned           // the record is genuine, and says that the result failed or was withdrawn
	UnknownSigner      // none of the known keys signed the bundle
	UnknownOwner       // a key of the transcript signed the bundle, but nothing vouches for the transcript
)

// Kinds is embedded in a report.
type Kinds struct{ byFailure map[string]Kind }

func (k *Kinds) kinds() *Kinds { return k }

type report interface{ kinds() *Kinds }

// Mark notes the kind of one of a report's failures.
func Mark(r report, failure string, kind Kind) {
	k := r.kinds()
	if k.byFailure == nil {
		k.byFailure = map[string]Kind{}
	}
	k.byFailure[failure] = kind
}

// KindOf returns the kind of one of a report's failures.
func KindOf(r report, failure string) Kind { return r.kinds().byFailure[failure] }
