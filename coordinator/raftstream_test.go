package coordinator

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"gavel/coordinator/members"
	"gavel/verify/keys"
)

// The Rafts of two machines, here one, speak TLS with each other and with no stranger. With a
// coordinator of an earlier release they speak plain text, unless the farm is secure.
func TestRaftBetweenMachines(t *testing.T) {
	c := newCluster(t, 2)
	var said bytes.Buffer
	var streams []*raftStream
	real := make(map[string]string) // by the address that counts as one of another machine
	for i := range c.configs {
		config := &c.configs[i]
		config.RaftListen = "127.0.0.1:0"
		config.Peers[0].RaftAddress, config.Peers[1].RaftAddress = "192.0.2.1:7401", "192.0.2.2:7401"
		e, err := newEncryption(config, c.genesis, commandKey{loadKey(t, config.Key)}, slog.New(slog.NewTextHandler(&said, nil)))
		check(t, err)
		links := newPeers(config, c.genesis, commandKey{loadKey(t, config.Key)}, e, Surroundings{}.dialOption())
		t.Cleanup(func() { links.Close() })
		other := config.Peers[1-i]
		check(t, links.Replace([]members.Member{{ID: loadKey(t, c.configs[1-i].Key).ID, Name: other.Name, Address: other.Address, RaftAddress: other.RaftAddress}}))
		s, err := listenRaft(config, e, links.Set)
		check(t, err)
		t.Cleanup(func() { s.Close() })
		s.caller.Open = func(ctx context.Context, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", real[address])
		}
		real[config.self().RaftAddress] = s.Listener.Addr().String()
		streams = append(streams, s)
	}
	go echo(streams[1])
	try := func(s *raftStream) error {
		conn, err := s.Dial(raft.ServerAddress("192.0.2.2:7401"), 5*time.Second)
		if err != nil {
			return err
		}
		defer conn.Close()
		return ping(conn)
	}
	if err := try(streams[0]); err != nil || said.Len() > 0 {
		t.Errorf("%v, and the log says %s", err, &said)
	}
	own := streams[0].caller.Certificate
	streams[0].caller.Certificate = nil
	if err := try(streams[0]); err == nil || !strings.Contains(err.Error(), "certificate required") {
		t.Errorf("without a certificate: %v", err)
	}
	streams[0].caller.Certificate = own

	open, err := streams[0].Dial("192.0.2.2:7401", 5*time.Second)
	check(t, err)
	defer open.Close()
	check(t, ping(open))
	check(t, streams[1].peers.Replace(nil))
	if ping(open) == nil || try(streams[0]) == nil {
		t.Error("a coordinator that was removed is still heard")
	}

	old, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer old.Close()
	go echo(old)
	real["192.0.2.2:7401"] = old.Addr().String()
	if err := try(streams[0]); err != nil || !strings.Contains(said.String(), "coordinator-2") {
		t.Errorf("a coordinator of an earlier release: %v, and the log says %s", err, &said)
	}
	streams[0].encryption.only = true
	if err := try(streams[0]); err == nil {
		t.Error("a secure farm speaks plain text")
	}
}

func ping(conn net.Conn) error {
	if _, err := conn.Write([]byte("ping")); err != nil {
		return err
	}
	_, err := io.ReadFull(conn, make([]byte, 4))
	return err
}

// echo sends back what a connection says. Like Raft, it hangs up on a first byte that it does not know.
func echo(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			word := make([]byte, 4)
			for {
				if _, err := io.ReadFull(conn, word); err != nil || word[0] != 'p' {
					return
				}
				_, _ = conn.Write(word) // the test reads it or fails
			}
		}()
	}
}

func loadKey(t *testing.T, path string) *keys.Signer {
	t.Helper()
	s, err := keys.Load(t.Context(), path)
	check(t, err)
	return s
}

// A tunnel or a sidecar on a coordinator's machine passed a stranger's plain text to Raft, which took it.
func TestAForwardedRaftPortTakesNoPlainText(t *testing.T) {
	c := newCluster(t, 1)
	config := &c.configs[0]
	config.Secure, config.RaftListen = true, "127.0.0.1:0"
	e, err := newEncryption(config, c.genesis, commandKey{loadKey(t, config.Key)}, slog.New(slog.DiscardHandler))
	check(t, err)
	for address, takes := range map[string]bool{"192.0.2.1:7401": false, "127.0.0.1:7401": true} {
		config.Peers[0].RaftAddress = address
		s, err := listenRaft(config, e, nil)
		check(t, err)
		defer s.Close()
		go echo(s)
		conn, err := net.Dial("tcp", s.Listener.Addr().String())
		check(t, err)
		defer conn.Close()
		if err := ping(conn); (err == nil) != takes {
			t.Errorf("plain text to the Raft of %s: %v", address, err)
		}
	}
}
