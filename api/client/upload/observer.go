package upload

import (
	"gavel/api/words"
	"gavel/cas/tree"
)

// Observer gets reports during a call. Each function may be nil.
type Observer struct {
	// Say gets a message for a person, with arguments as for fmt.Printf.
	Say func(format string, args ...any)
	// Detail gets the messages that healthy builds cause, such as the size of an upload. If it is nil, Say gets them.
	Detail func(format string, args ...any)
	// Moving gets the progress of an upload or a download of dir. verb is "uploading" or
	// "downloading", and empty when it has ended.
	Moving func(verb, dir string, p tree.Progress)
}

func (o *Observer) Tell(format string, args ...any) {
	if o.Say != nil {
		o.Say(format, args...)
	}
}

// TellDetail sends a message that healthy builds cause.
func (o *Observer) TellDetail(format string, args ...any) {
	if o.Detail != nil {
		o.Detail(format, args...)
	} else {
		o.Tell(format, args...)
	}
}

func (o *Observer) Moved(verb, dir string, p tree.Progress) {
	if o.Moving != nil {
		o.Moving(verb, dir, p)
	}
}

// Transfer reports one upload or download to an observer.
type Transfer struct {
	To        *Observer
	Verb, Dir string
	last      tree.Progress
}

func (t *Transfer) Show(p tree.Progress) {
	t.last = p
	t.To.Moved(t.Verb, t.Dir, p)
}

// End reports that the transfer is over, and what was uploaded if ok.
func (t *Transfer) End(ok bool) {
	t.To.Moved("", "", tree.Progress{})
	if ok && t.Verb == Uploading {
		t.To.TellDetail("uploaded %s: %s, %s; sent %s of new files and directory listings", t.Dir, words.Count(t.last.Files, "file"), words.Size(t.last.Bytes), words.Size(t.last.MovedBlobBytes))
	}
}

// The verbs of a transfer.
const (
	Uploading   = "uploading"
	Downloading = "downloading"
)
