package samplebuilds

import (
	"slices"
	"testing"
	"time"

	"gavel/api/action"
)

func TestRowLogs(t *testing.T) {
	texts := []string{"", "a\n", "gavel: action 0 took 1 ms and printed 3 bytes (f68b8e1e)\nabc", "no end"}
	log := []byte("\ngavel: the worker restarted, the command begins again\n")
	for i, text := range texts {
		log = (&action.RowLog{Took: time.Duration(i) * time.Second, Text: []byte(text)}).Append(log, i)
	}
	got, last := ReadRowLogs(log)
	if last != len(texts)-1 {
		t.Errorf("the last row is %d", last)
	}
	for i, text := range texts {
		if l, ok := got[i]; !ok || string(l.Text) != text || l.Took != time.Duration(i)*time.Second {
			t.Errorf("row %d: %q after %v, want %q", i, l.Text, l.Took, text)
		}
	}
	// Of a log that was cut, or lacks a part, only whole texts count.
	for from := range log {
		for to := from; to <= len(log); to += 7 {
			found, _ := ReadRowLogs(slices.Concat(log[:from], log[to:]))
			for i, l := range found {
				if string(l.Text) != texts[i] && !(i == 0 && string(l.Text) == "abc") { // which row 2 prints as if it were row 0's
					t.Fatalf("without bytes %d to %d row %d printed %q", from, to, i, l.Text)
				}
			}
		}
	}
}

func FuzzReadRowLogs(f *testing.F) {
	f.Add((&action.RowLog{Text: []byte("x")}).Append(nil, 3))
	f.Fuzz(func(t *testing.T, log []byte) {
		found, _ := ReadRowLogs(log)
		for _, l := range found {
			if len(l.Text) > len(log) {
				t.Error("more text than there is")
			}
		}
	})
}
