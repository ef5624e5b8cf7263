package lineageindex

import (
	"strings"
	"testing"

	"gavel/raftfsm/build"
)

func TestGoneWorkersAreFoundAndNamesakesToldApart(t *testing.T) {
	f := newFakeFarm(t)
	for i, name := range []string{"pod", "pod", "gone"} {
		worker := byte(0xa1 + i)
		f.settle(order{account: 1, worker: worker, wallMillis: int64(i+1) * dayMillis}, &fakeStep{outputs: []string{name}})
		f.builds[i].Parties = []build.Party{{ID: build.ID{worker}, Name: name}}
	}
	x, present := f.index(), []knownWorker{{id: build.ID{0xa2}, Name: "pod"}, {id: build.ID{7}, Name: "pod"}, {id: build.ID{8}, Name: "new"}}
	for text, want := range map[string]byte{"gone": 0xa3, "new": 8, "A1000000": 0xa1, "pod.a1000000": 0xa1, "a2" + strings.Repeat("0", 62): 0xa2} {
		if got, err := x.worker(text, present); err != nil || got != (build.ID{want}) {
			t.Errorf("%s is %x, %v", text, got, err)
		}
	}
	for text, want := range map[string]string{
		"pod": `3 workers have had the name "pod", so give the id of one: a200000000000000 (last build 1970-01-03T00:00:00Z), ` +
			"a100000000000000 (last build 1970-01-02T00:00:00Z), 0700000000000000 (no build)",
		"a1": "no worker", "other": "no worker",
	} {
		if _, err := x.worker(text, present); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s gives %v, want %q", text, err, want)
		}
	}
}
