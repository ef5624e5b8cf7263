package logleaves_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"gavel/internal/testkit/audittest"
	"gavel/verify/logleaves"
)

// No leaf but the one that was signed changes the members, and each roster is in force from the first
// log on that has its leaf.
func FuzzRosterLeaf(f *testing.F) {
	w, err := audittest.NewChanging()
	if err != nil {
		f.Fatal(err)
	}
	var signed []byte
	for _, a := range w.Applied {
		for _, item := range a.Items {
			if item.Roster == nil {
				continue
			}
			leaf, err := logleaves.RosterLeaf(item.Roster)
			if err != nil {
				f.Fatal(err)
			}
			if signed == nil {
				signed = item.Roster.Roster.SigningBytes(w.Cluster)
				for _, field := range []string{"name", "operator", "key", "seal_key", "api", "old_key", "signature"} {
					for _, n := range []int{2, 2000} {
						start := `"` + field + `":"`
						f.Add(bytes.Replace(leaf, []byte(start), []byte(start+strings.Repeat("a", n)), 1))
					}
				}
			}
			f.Add(leaf)
		}
	}
	founders := logleaves.Founders(w.Genesis)
	f.Fuzz(func(t *testing.T, leaf []byte) {
		m, _ := founders.After([]logleaves.Event{{Leaf: 5, Entry: leaf}})
		if len(m.Rosters()) == 0 {
			return
		}
		if !slices.Equal(m.Rosters()[0].SigningBytes(w.Cluster), signed) {
			t.Errorf("accepted: %s", leaf)
		}
		if before, after := m.Trust(5), m.Trust(6); before.Quorum != 1 || after.Quorum != 2 {
			t.Errorf("%d must sign before the leaf and %d with it", before.Quorum, after.Quorum)
		}
	})
}
