package consensus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// A follower is asked again only if the message has news, or its last answer is old.
func TestOnlyNewsIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		accepted := raft.AppendEntriesResponse{Term: 3, LastLog: 7, Success: true}
		message := func(term, entry, commit uint64, entries ...*raft.Log) *raft.AppendEntriesRequest {
			return &raft.AppendEntriesRequest{Term: term, PrevLogEntry: entry, LeaderCommitIndex: commit, Entries: entries}
		}
		for name, c := range map[string]struct {
			first  *raft.AppendEntriesRequest
			answer raft.AppendEntriesResponse
			then   *raft.AppendEntriesRequest
			to     raft.ServerID
			after  time.Duration
			known  bool
		}{
			"again":                  {message(3, 7, 7), accepted, message(3, 7, 7), "a", 0, true},
			"after its entries":      {message(3, 6, 6, &raft.Log{Index: 7}), accepted, message(3, 7, 6), "a", 0, true},
			"a newer commit":         {message(3, 6, 6, &raft.Log{Index: 7}), accepted, message(3, 7, 7), "a", 0, false},
			"more entries":           {message(3, 7, 7), accepted, message(3, 7, 7, &raft.Log{Index: 8}), "a", 0, false},
			"another term":           {message(3, 7, 7), accepted, message(4, 7, 7), "a", 0, false},
			"another follower":       {message(3, 7, 7), accepted, message(3, 7, 7), "b", 0, false},
			"an old answer":          {message(3, 7, 7), accepted, message(3, 7, 7), "a", repeatAfter, false},
			"a refusal":              {message(3, 7, 7), raft.AppendEntriesResponse{Term: 3, LastLog: 5}, message(3, 7, 7), "a", 0, false},
			"heartbeats":             {message(3, 0, 0), accepted, message(3, 0, 0), "a", 0, false},
			"a heartbeat in between": {message(3, 7, 7), accepted, message(3, 0, 0), "a", 0, false},
		} {
			notifier := &notifier{last: map[raft.ServerID]acceptedMessage{}}
			notifier.recordAnswer("a", "", c.first, &c.answer, time.Now())
			time.Sleep(c.after)
			var got raft.AppendEntriesResponse
			if known := notifier.reuseLastAnswer(c.to, c.then, &got); known != c.known {
				t.Errorf("%s: answered here: %v, want %v", name, known, c.known)
			} else if known && (got.Term != 3 || got.LastLog != 7 || !got.Success) {
				t.Errorf("%s: the answer is %+v", name, got)
			}
		}
	})
}

// A follower learns at once which of its entries are committed, and only these.
func TestNewsForAFollower(t *testing.T) {
	notifier := &notifier{last: map[raft.ServerID]acceptedMessage{}}
	accepted := raft.AppendEntriesResponse{Term: 3, Success: true}
	hears := func(m *raft.AppendEntriesRequest) { notifier.recordAnswer("a", "", m, &accepted, time.Now()) }
	news := func(sent bool) (commit uint64) {
		m, _, ok := notifier.nextCommitMessage("a", sent)
		if !ok {
			return 0
		}
		if len(m.Entries) != 0 || m.PrevLogEntry != 7 || m.PrevLogTerm != 2 || m.Term != 3 {
			t.Errorf("the news is %+v", m)
		}
		return min(m.LeaderCommitIndex, m.PrevLogEntry)
	}
	hears(&raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 6, PrevLogTerm: 1, LeaderCommitIndex: 5, Entries: []*raft.Log{{Index: 7, Term: 2}}})
	if got := news(false); got != 0 {
		t.Errorf("nothing is committed, and it is told %d", got)
	}
	for _, term := range []uint64{2, 4} {
		notifier.committed = position{term, 7}
		if got := news(false); got != 0 {
			t.Errorf("an entry of term %d is committed, which need not be the one that it got in term 3, and it is told %d", term, got)
		}
	}
	notifier.committed = position{3, 9}
	if got := news(false); got != 7 {
		t.Errorf("it is told %d, want 7", got)
	}
	if got := news(false); got != 0 {
		t.Error("it is told twice at once")
	}
	hears(&raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 7, PrevLogTerm: 2, LeaderCommitIndex: 7})
	if got := news(true); got != 0 {
		t.Errorf("it knows all, and is told %d", got)
	}
	if got := news(false); got != 0 {
		t.Errorf("it knows all, and is told %d", got)
	}
}
