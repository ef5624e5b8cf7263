package coordinator

import (
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"gavel/api/farmtls"
	"gavel/coordinator/members"
	"gavel/verify/keys"
)

// Raft once took plain text from its own machine, so another user of that machine could send it entries.
func TestRaftAnswersOnlyCurrentCoordinators(t *testing.T) {
	c := newCluster(t, 2)
	var streams []*raftStream
	for i := range c.configs {
		config := &c.configs[i]
		config.RaftListen = "127.0.0.1:0"
		key := commandKey{loadKey(t, config.Key)}
		e, err := newEncryption(config, c.genesis, key, slog.New(slog.DiscardHandler))
		check(t, err)
		links := newPeers(config, c.genesis, key, e, Surroundings{}.dialOption())
		t.Cleanup(func() { links.Close() })
		s, err := listenRaft(config, e, links.Set)
		check(t, err)
		t.Cleanup(func() { s.Close() })
		streams = append(streams, s)
	}
	for i, s := range streams {
		other := c.configs[1-i]
		check(t, s.peers.Replace([]members.Member{{
			ID: loadKey(t, other.Key).ID, Name: other.self().Name, Address: other.self().Address, RaftAddress: streams[1-i].Listener.Addr().String(),
		}}))
	}
	go echo(streams[1])
	address := streams[1].Listener.Addr().String()
	try := func(conn net.Conn, err error) error {
		if err != nil {
			return err
		}
		defer conn.Close()
		return ping(conn)
	}

	if try(net.Dial("tcp", address)) == nil {
		t.Error("Raft answers plain text")
	}
	if err := try(farmtls.DialRaft(t.Context(), address, nil, nil)); err == nil || !strings.Contains(err.Error(), "certificate required") {
		t.Errorf("without a certificate: %v", err)
	}

	open, err := streams[0].Dial(raft.ServerAddress(address), 5*time.Second)
	check(t, err)
	defer open.Close()
	check(t, ping(open))
	check(t, streams[1].peers.Replace(nil))
	if ping(open) == nil || try(streams[0].Dial(raft.ServerAddress(address), 5*time.Second)) == nil {
		t.Error("a coordinator that was removed is still heard")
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
