//go:build linux

package verifying

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"time"

	"gavel/internal/testkit/audittest"
	"gavel/raftfsm/build"
)

// A release that was made after the backup failed with the words for a forgery.
func TestALostReleaseNamesTheRecoveryAndAForkDoesNot(t *testing.T) {
	const lost = "lost in recovery"
	for name, c := range map[string]struct {
		kept, recovered time.Duration // after the release
		lostEvent       bool
		otherPast       bool
		forged          bool
		want            string
	}{
		"after the backup":       {kept: -time.Hour, recovered: time.Hour, want: lost},
		"with a lost revocation": {kept: -time.Hour, recovered: time.Hour, lostEvent: true, want: lost},
		"after the recovery":     {kept: -2 * time.Hour, recovered: -time.Hour, want: "has forked"},
		"before the backup":      {kept: time.Hour, recovered: 2 * time.Hour},
		"with another past":      {kept: -time.Hour, recovered: time.Hour, otherPast: true},
		"with a forged build":    {kept: -time.Hour, recovered: time.Hour, forged: true, want: "the transcript"},
	} {
		t.Run(name, func(t *testing.T) {
			p := withLines(t, "")
			past := p.World
			if c.otherPast {
				past = must(audittest.NewScripted())
				must(0, past.Revoke(past.Requesters[0]))
			}
			backup := must(past.Serve())
			commit := p.open("v1")
			released := p.release(commit, nil)
			if c.lostEvent {
				must(0, p.World.Revoke(p.World.Requesters[0]))
			}
			proof := released.proof(p.All(), commit)
			for i := range proof.Builds {
				if c.forged {
					proof.Builds[i].Transcript[40] ^= 1
				}
			}
			at := signedAt(proof)
			times := build.Recovery{KeptMillis: at.Add(c.kept).UnixMilli(), WallMillis: at.Add(c.recovered).UnixMilli()}
			for _, grown := range []int{0, 1000} {
				id, list, err := backup.Restored(times, grown)
				w := Wanted{File: sha256.Sum256([]byte("the app"))}
				w.Trust.Recoveries = []build.ID{id}
				w.StatusLists = [][]byte{must(list, err)}
				r := must(Check(t.Context(), commit, proof, w))
				said := strings.Join(r.Failures, "\n")
				excused := strings.Contains(said, fmt.Sprintf("%s %.6x", lost, id))
				if r.Verified() || !strings.Contains(said, c.want) || excused != (c.want == lost) {
					t.Errorf("the log has grown by %d: want a failure with %q, got %q", grown, c.want, said)
				}
			}
		})
	}
}
