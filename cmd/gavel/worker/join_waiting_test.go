//go:build linux

package worker

import (
	"context"
	"encoding/hex"
	"errors"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/invitation"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/dialer"
	"gavel/internal/farmdir"
	"gavel/raftfsm/build"
	"gavel/worker"
)

// A container that started before the coordinators ended after three seconds, also if its worker had joined before.
func TestUnattendedWorkerOutlastsASilentFarm(t *testing.T) {
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "XDG_CACHE_HOME", "XDG_DATA_HOME"} {
		t.Setenv(name, t.TempDir())
	}
	synctest.Test(t, func(t *testing.T) {
		var dialled sync.Map
		silent := dialer.With(t.Context(), func(_ context.Context, address string) (net.Conn, error) {
			dialled.Store(address, true)
			return nil, errors.New("nobody listens")
		})
		n := newcomer{dir: t.TempDir(), runs: true}
		v := &invitation.Invitation{JoinInvitation: build.JoinInvitation{Cluster: build.ID{1}}, Addresses: []string{"127.0.0.1:1"}}
		join := func() (string, error) {
			ctx, cancel := context.WithTimeout(silent, 10*time.Minute)
			said, c := new(strings.Builder), new(cobra.Command)
			c.SetErr(said)
			err := n.joinWhenTheFarmAnswers(ctx, cli.NewTerminal(c), v)
			cancel()
			synctest.Wait() // the tries in the background end
			return said.String(), err
		}
		said, err := join()
		if err != context.DeadlineExceeded || strings.Count(said, "waits for a coordinator") != 1 || !strings.Contains(said, "127.0.0.1:1") {
			t.Errorf("a new worker ends with %v, and says %q", err, said)
		}

		config := worker.Config{Name: "w", Dir: ".", KeyFile: keyName, Pool: "p", Operator: "o", Machine: "m", Cluster: hex.EncodeToString(v.Cluster[:]), Endpoints: []string{"127.0.0.1:2"}}
		if err := farmdir.WriteJSON(filepath.Join(n.dir, ConfigName), config); err != nil {
			t.Fatal(err)
		}
		said, err = join()
		if _, tried := dialled.Load("127.0.0.1:2"); err != nil || said != "" || !tried {
			t.Errorf("a worker that has joined ends with %v, and says %q. It tried its own address: %t", err, said, tried)
		}

		running, stop := context.WithCancel(silent)
		if err := n.joinWhenTheFarmAnswers(running, cli.NewTerminal(new(cobra.Command)), v); err != nil {
			t.Fatal(err)
		}
		config.Endpoints = []string{"127.0.0.1:3"}
		if err := farmdir.WriteJSON(filepath.Join(n.dir, ConfigName), config); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		stop()
		synctest.Wait()
		if _, tried := dialled.Load("127.0.0.1:3"); !tried {
			t.Error("a worker that has started does not try to join at the farm's new address")
		}

		v.Cluster = build.ID{2}
		if _, err = join(); err == nil || !strings.Contains(err.Error(), "another farm") {
			t.Errorf("with the invitation of another farm: %v", err)
		}
	})
}
