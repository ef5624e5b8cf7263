package statusfile_test

import (
	"bytes"
	"slices"
	"testing"

	"gavel/internal/proof/statusfile"
	"gavel/internal/testkit/audittest"
	"gavel/verify/logleaves"
)

// FuzzEvents compares the events that are found without a parser with those that the parser finds.
func FuzzEvents(f *testing.F) {
	w, err := audittest.NewChanging()
	if err != nil {
		f.Fatal(err)
	}
	served, err := w.Serve()
	if err != nil {
		f.Fatal(err)
	}
	raw, err := served.Status(uint64(len(served.Leaves)), [32]byte{})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(raw)
	f.Add(bytes.Replace(raw, []byte(`"name":"`), []byte(`"name":"{\"entry\":{},\"leaf\":\"1\"}`), 1))
	f.Fuzz(func(t *testing.T, raw []byte) {
		file, err := statusfile.Split(raw)
		if err != nil {
			return
		}
		var found []logleaves.Event
		for leaf, entry := range file.Events("") {
			if _, err := logleaves.Read(entry); err != nil {
				return
			}
			found = append(found, logleaves.Event{Leaf: leaf, Entry: entry})
		}
		same := func(a, b logleaves.Event) bool { return a.Leaf == b.Leaf && bytes.Equal(a.Entry, b.Entry) }
		if s, err := logleaves.ReadUnverifiedStatus(raw); err == nil && !slices.EqualFunc(s.Events, found, same) {
			t.Fatalf("found %d events, and the list has %d", len(found), len(s.Events))
		}
	})
}
