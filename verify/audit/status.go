package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"gavel/verify/logleaves"
)

// event is a leaf that must also be in the status list: a changed key or group key, a withdrawal or a new roster.
type event struct {
	index uint64
	raw   []byte
}

func (a *auditor) withdrawn() (n uint64) {
	for _, e := range a.events {
		if l, err := logleaves.Read(e.raw); err == nil && l.Withdrawal != nil {
			n++
		}
	}
	return n
}

func (a *auditor) logged() (out []logleaves.Event) {
	for _, e := range a.events {
		out = append(out, logleaves.Event{Leaf: e.index, Entry: e.raw})
	}
	return out
}

// loadStatus reads the status list, if the log has one. It returns the log size that the list claims, so that the audit can
// compute the root hash at that size while it reads the leaves.
func (a *auditor) loadStatus(ctx context.Context) (size uint64, ok bool, err error) {
	a.status, err = a.read(ctx, logleaves.StatusPath, logleaves.MaxStatusBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, false, nil
	}
	if want, got, ok := missingFileDeviation(err); ok {
		a.report.deviateOutsideLeaves(logleaves.StatusPath, want, got)
		return 0, false, nil
	}
	if _, _, err := a.founders().OfStatus(a.status); unaccepted(err) { // the user has not accepted a recovery: fail before reading the whole log
		return 0, false, unusable{err}
	}
	var claimed struct {
		Status struct {
			Size uint64 `json:"size,string"`
		} `json:"status"`
	}
	if err == nil && json.Unmarshal(a.status, &claimed) == nil {
		return claimed.Status.Size, true, nil
	}
	return 0, false, err
}

// checkStatus checks the status list's signatures. The list and the log must have the same events in the leaves that both cover.
func (a *auditor) checkStatus() {
	if a.status == nil {
		return
	}
	say := func(field, want, got string) {
		a.report.deviateOutsideLeaves(logleaves.StatusPath+" "+field, want, got)
	}
	// The list may be older or newer than the checkpoint, so any of the cluster's keys may have signed it.
	_, trust, err := a.founders().OfStatus(a.status)
	if err != nil {
		say("rosters", "each roster signed by a majority of the previous roster", err.Error())
		return
	}
	s, opened, err := logleaves.OpenStatus(a.status, trust, a.clusterKeys...)
	var served struct {
		Note string `json:"note"`
	}
	if err == nil {
		err = json.Unmarshal(a.status, &served)
	}
	if err != nil {
		say("signatures", "a list signed by the log's key and a majority of coordinators", err.Error())
		return
	}
	a.reportUnknownSigners(logleaves.StatusPath, []byte(served.Note), opened)
	if root, ok := a.rootAt(s.Size); ok && root != s.Root {
		say("root", hexOf(root), s.Root.String())
	}
	if s.Size > a.checkpoint.Size {
		a.report.warn("the status list covers %d leaves, but the checkpoint covers only %d: the rest of the list was not checked", s.Size, a.checkpoint.Size)
	}
	want := a.events
	for len(want) > 0 && want[len(want)-1].index >= s.Size {
		want = want[:len(want)-1]
	}
	got := s.Events
	for len(got) > 0 && got[len(got)-1].Leaf >= a.checkpoint.Size {
		got = got[:len(got)-1]
	}
	if len(want) != len(got) {
		say("events", fmt.Sprint(len(want)), fmt.Sprint(len(got)))
		return
	}
	for i := range want {
		if got[i].Leaf != want[i].index || !bytes.Equal(got[i].Entry, want[i].raw) {
			say(fmt.Sprintf("events.%d", i), fmt.Sprintf("leaf %d, as it is in the log", want[i].index), fmt.Sprintf("leaf %d, with other content", got[i].Leaf))
			return
		}
	}
}
