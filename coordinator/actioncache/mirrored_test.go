package actioncache

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"gavel/coordinator/mirror"
	"gavel/internal/testkit/kvtest"
	"gavel/internal/testkit/mirrortest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

func TestResultOutlivesTheCoordinatorThatTookIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, build.Agreed)
		nodes := mirrortest.New(t, 3)
		var servers []*Server
		for _, n := range nodes {
			c := w.server.config
			c.Entries = OpenEntries(kvtest.Open(t), n.Mirror)
			servers = append(servers, New(c))
		}
		mirrortest.Without(nodes, 2)
		w.server = servers[0]
		if err := w.update(); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		mirrortest.Without(nodes, 0)
		w.server = servers[2]
		if _, err := w.get(w.build.Requester); err != nil {
			t.Error(err)
		}
		if err := w.server.set.Fetch(t.Context(), "../../key"); err == nil {
			t.Error("a path is taken as a key")
		}
	})
}

// What a peer sends is refused and leaves no entry, or is listed and given to others as it came.
func FuzzEntryCopy(f *testing.F) {
	name, whole := strings.Repeat("a", 64), wire.Encode(&entry{Verified: true, Result: []byte("result"), Blobs: []blob{{Size: 1}}})
	f.Add(name, whole)
	f.Add(name+"-"+name, whole[:len(whole)-1])
	f.Add("aa/../"+name, whole)
	f.Fuzz(func(t *testing.T, key string, sent []byte) {
		l := OpenEntries(kvtest.Open(t), nil)
		var want, listed []string
		if l.Put(t.Context(), []mirror.Item{{Key: key, Content: bytes.NewReader(sent)}}) == nil {
			want = []string{key}
			r, _, err := l.Open(t.Context(), key, 0)
			if err != nil {
				t.Fatal(err)
			}
			if got, _ := io.ReadAll(r); !bytes.Equal(got, sent) {
				t.Errorf("%x is given to others as %x", sent, got)
			}
		}
		err := l.List(t.Context(), func(s mirror.Stamp) error { listed = append(listed, s.Key); return nil })
		if err != nil || !slices.Equal(listed, want) {
			t.Errorf("%q are listed, want %q: %v", listed, want, err)
		}
	})
}
