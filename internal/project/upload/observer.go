package upload

import (
	"gavel/cas/tree"
	"gavel/internal/display/words"
)

// Observer receives messages and progress during a call. Each function may be nil.
type Observer struct {
	// Say is called with each message for the user, with arguments as for fmt.Printf.
	Say func(format string, args ...any)
	// Detail is called with routine messages, such as the size of an upload. If it is nil, Say gets those messages.
	Detail func(format string, args ...any)
	// Moving is called with the progress of an upload or a download of dir. verb is "uploading" or "downloading", and is
	// empty when the transfer has ended.
	Moving func(verb, dir string, p tree.Progress)
	// LeftLinks is called with the links that are not uploaded, because they lead out of the directory. If it is nil, Say
	// gets a message about them.
	LeftLinks func(links []tree.Entry)
}

func (o *Observer) Tell(format string, args ...any) {
	if o.Say != nil {
		o.Say(format, args...)
	}
}

// TellDetail sends a routine message to o.Detail, or to o.Say if Detail is nil.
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

// End reports that the transfer is over. If ok is true and the transfer was an upload, it also reports how much was
// uploaded.
func (t *Transfer) End(ok bool) {
	t.To.Moved("", "", tree.Progress{})
	if ok && t.Verb == Uploading {
		t.To.TellDetail("uploaded %s: %s, %s; sent %s of new files and directory listings", t.Dir, words.Count(t.last.Files, "file"), words.Size(t.last.Bytes), words.Size(t.last.MovedBlobBytes))
	}
}

// These are the values of Transfer.Verb.
const (
	Uploading   = "uploading"
	Downloading = "downloading"
)
