package actions

import (
	"testing"
	"testing/synctest"

	"gavel/lab/kit/mirrortest"
	"gavel/raftfsm/build"
)

func TestResultOutlivesTheCoordinatorThatTookIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, build.Agreed)
		nodes := mirrortest.New(t, 3)
		var servers []*Server
		for _, n := range nodes {
			c := w.server.config
			c.Dir = t.TempDir()
			c.Copies = Mirrored(n.Mirror, c.Dir, 0)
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
		if err := w.server.config.Copies.Fetch(t.Context(), "../../key"); err == nil {
			t.Error("a path is taken as a key")
		}
	})
}
