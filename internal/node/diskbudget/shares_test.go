package diskbudget

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gavel/cas"
)

// shared is a world whose blobs are charged to holders.
type shared struct {
	*world
	granting sync.Mutex
	grants   [4][]cas.Digest
}

const flooder, other, rival = 1, 2, 3

func newShared(bytes, diskBytes int64) *shared {
	s := &shared{world: newWorld(bytes, diskBytes, time.Hour)}
	s.Elsewhere = func(cas.Digest) bool { return s.Budget.ServiceFull != nil }
	s.Holdings = func(_ context.Context, visit func(Holder, cas.Digest)) error {
		s.granting.Lock()
		defer s.granting.Unlock()
		for h, ds := range s.grants {
			for _, d := range ds {
				visit(Holder{byte(h)}, d)
			}
		}
		return nil
	}
	return s
}

func (s *shared) grant(h byte, d cas.Digest) {
	s.granting.Lock()
	defer s.granting.Unlock()
	s.grants[h] = append(s.grants[h], d)
}

// write stores up to n blobs of 1 MiB, and returns how many fitted.
func (s *shared) write(t *testing.T, h byte, n int, output bool) (stored int, err error) {
	for ; stored < n; stored++ {
		time.Sleep(100 * time.Millisecond)
		if err := s.send(t, h, s.digest(1<<20-rowBytes), output); err != nil {
			return stored, err
		}
	}
	return stored, nil
}

// send stores one blob, and charges it to a holder.
func (s *shared) send(t *testing.T, h byte, d cas.Digest, output bool) error {
	if err := s.Budget.Check(t.Context(), Holder{h}, d, output); err != nil {
		return err
	}
	done, err := s.Budget.Admit(t.Context(), []cas.Digest{d})
	if err != nil {
		return err
	}
	defer done()
	s.mu.Lock()
	s.used[d] = time.Now()
	s.mu.Unlock()
	s.grant(h, d)
	return nil
}

func TestTheLargestHolderMakesRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShared(100<<20, 1<<40)
		running, common := s.add(1<<20-rowBytes, time.Minute), s.add(1<<20-rowBytes, time.Minute)
		s.builds[running] = true
		s.grant(flooder, running)
		s.grant(flooder, common)
		s.run(t)
		if n, _ := s.write(t, flooder, 200, false); n != 98 {
			t.Errorf("an account that is alone stores %d MiB more, want the whole store", n)
		}
		if n, err := s.write(t, flooder, 200, true); n != 5 || !strings.Contains(err.Error(), "your account holds most") {
			t.Errorf("its outputs get %d MiB, want 5: %v", n, err)
		}
		time.Sleep(time.Minute)
		if s.Evicted().Blobs > 0 {
			t.Error("it loses leased blobs for nobody")
		}
		s.grant(other, common)
		time.Sleep(5 * time.Second)
		for range 25 {
			if _, err := s.write(t, other, 1, false); err != nil {
				t.Fatalf("the other account: %v", err)
			}
			_, _ = s.write(t, flooder, 200, true)
		}
		if n, _ := s.write(t, other, 200, false); n < 15 || n > 20 {
			t.Errorf("the other account takes %d MiB more, want about three quarters of the flooder's in all", n)
		}
		for _, d := range append(s.grants[other], running) {
			if _, there := s.blobs()[d]; !there {
				t.Fatalf("%v was evicted", d)
			}
		}
		if s.bytes() > 105<<20 {
			t.Errorf("the store has %d bytes", s.bytes())
		}
	})
}

func TestUnfinishedUploadsAreCharged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShared(100<<20, 1<<40)
		s.run(t)
		first, second := s.digest(99<<20), s.digest(5<<20)
		for _, d := range []cas.Digest{first, second} {
			if err := s.Budget.Check(t.Context(), Holder{flooder}, d, false); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := s.Budget.Admit(t.Context(), []cas.Digest{first}); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Budget.Admit(t.Context(), []cas.Digest{second}); err == nil {
			t.Error("two uploads that were checked at once take the others' room")
		}
		if _, err := s.write(t, other, 4, false); err != nil {
			t.Error(err)
		}
	})
}

func TestAStoreWithoutASizeLeavesRoomOnItsDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShared(0, 320<<20)
		s.run(t)
		if n, err := s.write(t, flooder, 400, false); n != 300 || !cas.StoreFailed(err) {
			t.Errorf("the flooder stores %d MiB: %v", n, err)
		}
		if _, err := s.write(t, other, 9, true); err != nil {
			t.Error(err)
		}
	})
}

func TestOnlyTheLargestHolderWaitsForAFullBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShared(0, 1<<40)
		s.Budget.ServiceFull = func() bool { return true }
		for h, size := range map[byte]int64{flooder: 1 << 30, rival: 1 << 29, other: 100} {
			s.grant(h, s.digest(size))
		}
		s.run(t)
		for h := range byte(4) {
			if err := s.Budget.Check(t.Context(), Holder{h}, s.digest(100), false); (err != nil) != (h == flooder) {
				t.Errorf("holder %d: %v", h, err)
			}
		}
	})
}

// A small account was refused if the store filled before the evictor had counted who holds it.
func TestASmallHolderIsAdmittedBeforeTheFirstCount(t *testing.T) {
	for name, c := range map[string]struct{ floodMiB, sendsMiB int64 }{
		"the store fills at once":            {100, 1},
		"the store is not yet short of room": {85, 18},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newShared(100<<20, 1<<40)
				s.run(t)
				if err := s.send(t, flooder, s.digest(c.floodMiB<<20-rowBytes), false); err != nil {
					t.Fatal(err)
				}
				if err := s.Budget.Check(t.Context(), Holder{flooder}, s.digest(200<<20), false); err == nil {
					t.Error("a blob of twice the store's size is admitted")
				}
				s.Budget.update(func() { s.Budget.dryUntil = time.Now().Add(maxRest) })
				if err := s.send(t, other, s.digest(c.sendsMiB<<20), false); err != nil {
					t.Errorf("the other account: %v", err)
				}
				if err := s.send(t, flooder, s.digest(5<<20), false); err == nil || !strings.Contains(err.Error(), "your account holds most") {
					t.Errorf("the flooder is told: %v", err)
				}
			})
		})
	}
}
