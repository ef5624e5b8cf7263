package quorumcall_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"

	"gavel/coordinator/members"
	"gavel/coordinator/quorumcall"
	"gavel/raftfsm/build"
)

// rosterOf returns the roster of the first member. The members are named a, b, c and so on.
func rosterOf(t *testing.T, standings ...members.Standing) quorumcall.Roster {
	t.Helper()
	var all []members.Member
	for i, s := range standings {
		all = append(all, members.Member{ID: build.ID{byte(i)}, Name: string(rune('a' + i)), Standing: s})
	}
	set := members.NewSet(all[0], func(members.Member) (*grpc.ClientConn, error) { return nil, nil })
	if err := set.Replace(all); err != nil {
		t.Fatal(err)
	}
	return quorumcall.RosterOf(set)
}

const counting, candidate, leaving = members.Counting, members.Candidate, members.Leaving

func TestOnlyThePresentRosterVotes(t *testing.T) {
	for name, c := range map[string]struct {
		standings             []members.Standing
		own, voters, majority int
		alone                 bool
	}{
		"one":                  {[]members.Standing{counting}, 1, 0, 1, true},
		"one and a candidate":  {[]members.Standing{counting, candidate}, 1, 0, 1, false},
		"two":                  {[]members.Standing{counting, counting}, 1, 1, 2, false},
		"three, one leaving":   {[]members.Standing{counting, counting, counting, leaving}, 1, 2, 2, false},
		"four":                 {[]members.Standing{counting, counting, counting, counting}, 1, 3, 3, false},
		"a candidate of three": {[]members.Standing{candidate, counting, counting, counting}, 0, 3, 2, false},
		"a lone candidate":     {[]members.Standing{candidate}, 0, 0, 1, false},
	} {
		r := rosterOf(t, c.standings...)
		if r.Own != c.own || len(r.Voters()) != c.voters || r.Majority != c.majority || r.Alone() != c.alone {
			t.Errorf("%s: own %d, %d voters, majority %d, alone %v; want %+v", name, r.Own, len(r.Voters()), r.Majority, r.Alone(), c)
		}
	}
}

func TestARoundCountsTheVotersThatSucceed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := make(chan struct{})
		of := rosterOf(t, counting, counting, counting, counting, counting, candidate)
		r := quorumcall.Ask(t.Context(), of, func(ctx context.Context, p members.Peer) (string, error) {
			switch p.Name {
			case "b":
				return "", errors.New("disk full")
			case "c":
				<-slow
			case "d":
				<-ctx.Done()
				return "", ctx.Err()
			}
			return p.Name, nil
		})
		lacks := func() bool { return r.Lacking() > 0 }

		brief, cancel := context.WithCancel(t.Context())
		go func() {
			synctest.Wait()
			cancel()
		}()
		if err := r.While(brief, lacks); !errors.Is(err, context.Canceled) || r.Lacking() != 1 || len(r.Good) != 2 || len(r.Failed) != 1 {
			t.Fatalf("with one voter and a candidate: %v, lacks %d, good %v, failed %v", err, r.Lacking(), r.Good, r.Failed)
		}

		close(slow)
		if err := r.While(t.Context(), lacks); err != nil || r.Votes() != 3 || len(r.Open) != 1 {
			t.Fatalf("with two voters: %v, %d votes, %d open calls", err, r.Votes(), len(r.Open))
		}

		r.Stop()
		if err := r.While(t.Context(), func() bool { return true }); err != nil || len(r.Failed) != 2 {
			t.Errorf("after Stop: %v, failed %v", err, r.Failed)
		}
	})
}

func TestARoundWaitsOnlyForExpectedAnswers(t *testing.T) {
	r := quorumcall.NewRound[int](rosterOf(t, counting, counting, counting))
	r.Own = 0
	r.Expect(r.Others[0])
	r.Answers <- quorumcall.Answer[int]{From: r.Others[0]}
	if err := r.While(t.Context(), func() bool { return r.Lacking() > 0 }); err != nil || r.Lacking() != 1 {
		t.Errorf("without its own vote and with one answer: %v, lacks %d", err, r.Lacking())
	}
}
