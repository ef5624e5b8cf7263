package sim

import (
	"errors"
	"math/rand/v2"
	"net"
	"testing"
	"testing/synctest"
)

// The goroutines of a crashed process run on for a while. They reach nobody, also where they had
// begun to dial before the crash, and the next process on the host reaches everybody.
func TestACrashedProcessCannotDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const host, address = "10.0.0.1", "10.0.0.2:7300"
		n := newNetwork(rand.New(rand.NewPCG(1, 1)))
		defer n.end()
		if _, err := n.listen(address); err != nil {
			t.Fatal(err)
		}
		crashed := n.dialer(host)
		begun := make(chan error)
		go func() {
			_, err := crashed(t.Context(), address)
			begun <- err
		}()
		synctest.Wait()
		n.crash(host, false)
		if err := <-begun; !errors.Is(err, net.ErrClosed) {
			t.Errorf("dialling during the crash: %v", err)
		}
		n.back(host)
		if _, err := crashed(t.Context(), address); !errors.Is(err, net.ErrClosed) {
			t.Errorf("dialling after the crash: %v", err)
		}
		if _, err := n.dialer(host)(t.Context(), address); err != nil {
			t.Errorf("the next process: %v", err)
		}
	})
}
