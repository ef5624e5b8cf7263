package api

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// Purpose says what a build is for, in its requester's own words. The farm shows it only to the account that pays and to
// the admin, in the statement and on the account's page. It never enters the transparency log. Each field may be empty.
type Purpose struct {
	Project, Job, Commit string
}

// PurposeOf returns the purpose in a message, which may be nil. Each name becomes one line of at most MaxPurposeBytes.
func PurposeOf(m *gavelv1.Purpose) Purpose {
	return Purpose{oneLine(m.GetProject()), oneLine(m.GetJob()), oneLine(m.GetCommit())}
}

// Proto returns p as a message, or nil if p is empty.
func (p Purpose) Proto() *gavelv1.Purpose {
	if p == (Purpose{}) {
		return nil
	}
	return &gavelv1.Purpose{Project: oneLine(p.Project), Job: oneLine(p.Job), Commit: oneLine(p.Commit)}
}

// oneLine replaces control characters and invalid bytes, and cuts a long name.
func oneLine(name string) string {
	name = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return unicode.ReplacementChar
		}
		return r
	}, name)
	return strings.ToValidUTF8(name[:min(len(name), MaxPurposeBytes)], "")
}

// SubmitAs is like DoAs for a submission, and also tells the farm the build's purpose.
func (c *Client) SubmitAs(ctx context.Context, request [16]byte, t *build.Terms, p Purpose) (*gavelv1.Receipt, error) {
	return c.do(ctx, request, build.TypeSubmit, &build.Submit{Terms: *t}, p)
}

// Purposes returns the purposes of those builds that have one, and that the caller has paid. The admin gets all.
func (c *Client) Purposes(ctx context.Context, builds []build.ID) (map[build.ID]Purpose, error) {
	all := map[build.ID]Purpose{}
	for some := range slices.Chunk(builds, MaxPurposes) {
		asked := new(gavelv1.BooksRequest)
		for i := range some {
			asked.Builds = append(asked.Builds, some[i][:])
		}
		answer, err := gavelv1.NewBooksClient(c.CASConn()).Read(ctx, asked)
		if err != nil {
			return nil, fmt.Errorf("asking for the projects, jobs and commits of the builds: %w", err)
		}
		for i, m := range answer.Purposes[:min(len(answer.Purposes), len(some))] { // an earlier release sends none
			if p := PurposeOf(m); p != (Purpose{}) {
				all[some[i]] = p
			}
		}
	}
	return all, nil
}
