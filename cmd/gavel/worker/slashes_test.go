package worker

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
)

func TestTheListNamesEachRecentSlashAndWhoseBuildsConvict(t *testing.T) {
	now := time.Date(2026, 6, 30, 12, 0, 0, 0, time.Local)
	slash := func(id, requester string, days int) client.Slash {
		return client.Slash{Build: id, Requester: requester, Amount: 10_560_000, WallMillis: now.AddDate(0, 0, -days).UnixMilli()}
	}
	all := []*client.Worker{
		{ID: "1", Name: "sam", State: client.WorkerDraining, Slashes: []client.Slash{slash("aa", "cat", 90), slash("bb", "cat", 60)}},
		{ID: "2", Name: "tom", State: client.WorkerIdle, Slashes: []client.Slash{slash("cc", "ann", 40), slash("dd", "ann", 2), slash("ee", "", 1)}},
		{ID: "3", Name: "gone", State: client.WorkerRemoved, Slashes: []client.Slash{slash("ff", "cat", 1)}},
	}
	var said strings.Builder
	c := &cobra.Command{}
	c.SetErr(&said)
	saySlashes(cli.NewTerminal(c), all[:2], all, now)
	want := `sam was slashed 10.56 credits on 2026-05-01 in a build of cat, whose builds have convicted 2 workers: gavel diff bb
sam takes no work. Its owner lets it go on with: gavel worker drain sam --undo
tom was slashed 10.56 credits on 2026-06-28 in a build of ann, whose builds have convicted 1 worker: gavel diff dd
tom was slashed 10.56 credits on 2026-06-29 in a build: gavel diff ee
A build can`
	if !strings.HasPrefix(said.String(), want) {
		t.Errorf("it says:\n%s", &said)
	}
}
