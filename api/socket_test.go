//go:build linux

package api

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/testkit/machineneeds"
	"gavel/raftfsm/build"
)

// vanishing is a listener whose machine can vanish: from then on, whatever is sent to its sockets
// is dropped.
type vanishing struct {
	*net.TCPListener
	mu    sync.Mutex
	conns []*net.TCPConn
}

func (v *vanishing) Accept() (net.Conn, error) {
	c, err := v.AcceptTCP()
	if err != nil {
		return nil, err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.conns = append(v.conns, c)
	return c, nil
}

func (v *vanishing) vanish(t *testing.T) {
	t.Helper()
	v.mu.Lock()
	defer v.mu.Unlock()
	sockets := []syscall.Conn{v.TCPListener}
	for _, c := range v.conns {
		sockets = append(sockets, c)
	}
	for _, s := range sockets {
		raw, err := s.SyscallConn()
		if err != nil {
			t.Fatal(err)
		}
		var failed error
		err = raw.Control(func(fd uintptr) {
			//lint:ignore SA1019 x/net/bpf is not needed for one instruction
			failed = syscall.AttachLsf(int(fd), []syscall.SockFilter{{Code: syscall.BPF_RET | syscall.BPF_K}})
		})
		if !errors.Is(err, net.ErrClosed) && (err != nil || failed != nil) {
			t.Fatal(err, failed)
		}
	}
}

// A worker hears of its assignments over a stream on which little is sent, and must renew them
// within 5 s. So it notices within this time that the coordinator's machine has vanished.
// The test needs root, because newer kernels let nobody else put a filter on a TCP socket.
func TestAVanishedMachineIsNoticed(t *testing.T) {
	machineneeds.Root(t)
	t.Parallel()
	farms := startFarm(t, 2)
	var plain net.ListenConfig
	plain.SetMultipathTCP(false) // such sockets take no filter
	l, err := plain.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	v := &vanishing{TCPListener: l.(*net.TCPListener)}
	s := grpc.NewServer()
	gavelv1.RegisterFarmServer(s, farms[0])
	go s.Serve(v)
	t.Cleanup(s.Stop)
	watch := func(_ int, s grpc.ServerStreamingServer[gavelv1.Build]) error {
		s.Send(&gavelv1.Build{Version: 1})
		<-s.Context().Done()
		return nil
	}
	farms[0].watch = watch
	c := dialFarm(t, l.Addr().String())
	c.conn.keepalive.Time = time.Hour // so gRPC does not ask: only the kernel can notice
	if err := c.conn.conns[0].Close(); err != nil {
		t.Fatal(err)
	}
	farms[1].watch = func(_ int, s grpc.ServerStreamingServer[gavelv1.Build]) error {
		return s.Send(&gavelv1.Build{Version: 2})
	}
	c.conn.addEndpoints([]string{farms[1].address})
	if maximum := 3 * probeEvery; maximum >= 5*time.Second {
		t.Errorf("it is noticed after %v, and an assignment lapses after 5 s", maximum)
	}
	// It takes 3 s, and longer on a busy machine. With a connection's usual probes it takes 30 s at least.
	ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second)
	defer cancel()
	for b, err := range c.WatchBuild(ctx, [32]byte{1}) {
		if err != nil {
			t.Fatal(err)
		}
		if b.Version == 1 {
			time.Sleep(time.Second) // what is on its way and never acknowledged would be noticed too
			v.vanish(t)
		}
	}
	if _, err := c.Do(ctx, build.TypeHeartbeat, payload); err != nil {
		t.Error(err)
	}
}
