//go:build linux

package cluster

import (
	"context"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/coordinator"
	"gavel/internal/testkit/longtest"
)

func TestEveryCoordinatorGivesTheAnswersThatInitWasAskedFor(t *testing.T) {
	longtest.Slow(t)
	for _, flag := range []string{"--early", "--direct"} {
		t.Run(flag, func(t *testing.T) {
			first, second := t.TempDir(), t.TempDir()
			ctx, cancel := context.WithTimeout(t.Context(), longtest.Timeout(time.Minute))
			var founder sync.WaitGroup
			defer founder.Wait()
			defer cancel()
			configOf := func(dir string) coordinator.Config {
				c, err := coordinator.LoadConfig(filepath.Join(dir, "coordinator.json"))
				check(t, err)
				if c.LocalEarly != (flag == "--early") || c.LocalDirect != (flag == "--direct") {
					t.Errorf("%s has local_early %t and local_direct %t", c.Name, c.LocalEarly, c.LocalDirect)
				}
				return c
			}
			_, err := run(t, initCommand(), "--dir", first, "--listen", "127.0.0.1:0", "--private", flag)
			check(t, err)
			config := configOf(first)
			founder.Go(func() {
				if err := coordinator.Run(ctx, config, coordinator.Surroundings{}); err != nil {
					t.Error(err)
				}
			})
			f, err := connect.DialObserver(ctx, first, "")
			check(t, err)
			defer f.Close()
			check(t, await(ctx, f, &cli.Terminal{Out: io.Discard, Err: t.Output()}, func(v *clusterView) (string, error) { return v.pending(), nil }))
			line, err := run(t, inviteCommand(), "--farm", first)
			check(t, err)
			_, err = run(t, joinCommand(), strings.Fields(line)[3], "--dir", second, "--name", "second", "--listen", "127.0.0.1:0")
			check(t, err)
			configOf(second)
		})
	}
}
