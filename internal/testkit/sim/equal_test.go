package sim

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	"google.golang.org/grpc"

	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// asker returns the member's client. Members with an odd number have tokens, the others proxies.
func (m *member) asker(number int) asker {
	ctx, address := m.ctx, m.farm.nodes[number%len(m.farm.nodes)].address()
	m.first = number
	if number%2 == 1 {
		ctx = must(m.token())
	} else {
		at, _, err := m.proxy()
		address = must(at, err)
	}
	return asker{ctx: ctx, conns: []*grpc.ClientConn{must(m.reach(address))}}
}

// sources returns the builds that have given some answers.
func (s *sites) sources(all []*asked) (builds []*build.Build) {
	s.farm.nodes[0].machine().Read(func(st *raftfsm.State) {
		for _, one := range all {
			id, _, _ := pipeline.BuildOf(one.response.GetResult().GetExecutionMetadata().GetWorker())
			if b, ok := st.Build(id); ok {
				builds = append(builds, b.Clone())
			}
		}
	})
	return builds
}

// Two developers who built one commit at once had six runs of each action.
func TestTenMembersBuildTheSameActionsOnce(t *testing.T) {
	const members, actions, takes = 10, 50, 3 * time.Second
	withJobs(t, members+1, 8, func(t *testing.T, s *sites, r *jobs) {
		team := &build.SetTeam{Name: "web"}
		for _, p := range s.farm.buyers[:members] {
			team.Members.Accounts = append(team.Members.Accounts, p.ID)
		}
		slices.SortFunc(team.Members.Accounts, wire.Compare32)
		admin := must(s.farm.dial(s.ctx, "10.0.6.1", s.farm.admin, 0))
		defer admin.Close()
		must(admin.Do(s.ctx, build.TypeTeam, team))
		askersWith := func(validators []uint32) (all []asker) {
			for i, n := range validators {
				m := must(s.member(i, way{pool: poolHouse}))
				m.order.Validators, m.host = n, fmt.Sprintf("10.0.%d.%d", len(validators), i+1)
				s.move(m.host)
				all = append(all, m.asker(i))
			}
			return all
		}
		var under [][]*asked
		await := func(first int) {
			for i, own := range under {
				answered(t, fmt.Sprint("account ", first+i), own)
			}
		}

		all := r.series("first", actions, takes)
		for _, a := range askersWith(slices.Repeat([]uint32{2}, members)) {
			under = append(under, a.begin(all...))
		}
		await(0)
		t.Logf("%d members, %d actions: %d runs, where builds of their own take %d", members, actions, r.ran(all...), members*actions*crew)
		if r.ran(all...) != actions*crew {
			t.Errorf("want %d runs", actions*crew)
		}

		// The team has one validator now, but member 9 wants two. Member 0 asks first and cancels. Account 10 is a stranger.
		const strict = 9
		all, under = r.series("second", actions, takes), nil
		askers := askersWith([]uint32{1, 1, 1, 1, 1, 1, 1, 1, 1, 2, 1})
		var leave context.CancelFunc
		first := askers[0]
		first.ctx, leave = context.WithCancel(first.ctx)
		first.begin(all...)
		r.awaitRuns(t, 1, all...)
		for _, a := range askers[1:] {
			under = append(under, a.begin(all...))
		}
		time.Sleep(10 * trip) // the others have asked, and no build has ended
		leave()
		time.Sleep(trip)
		operations := longrunningpb.NewOperationsClient(first.conns[0])
		list := must(operations.ListOperations(s.ctx, &longrunningpb.ListOperationsRequest{})).Operations
		if list = slices.DeleteFunc(list, (*longrunningpb.Operation).GetDone); len(list) != actions {
			t.Errorf("the first asker cancels %d actions, want all", len(list))
		}
		for _, op := range list {
			must(operations.CancelOperation(s.ctx, &longrunningpb.CancelOperationRequest{Name: op.Name}))
		}
		await(1)
		for i, own := range under {
			from := map[int]int{}
			for _, b := range s.sources(own) {
				from[slices.IndexFunc(s.farm.buyers, func(p party) bool { return p.ID == b.Requester })]++
			}
			t.Logf("account %d has its results from the builds of these accounts: %v", i+1, from)
			if i+1 >= strict && from[i+1] != actions || i+1 < strict && (from[0] < actions/2 || from[0]+from[strict] != actions) {
				t.Error("want the strict member and the stranger to have their own builds, and the others those of the first or the strict one")
			}
		}
		maximum := actions * (2 + 3 + 2) // of the first asker, the strict member and the stranger
		t.Logf("the first asker cancels, one order is stricter, and a stranger asks too: %d runs", r.ran(all...))
		if r.ran(all...) > maximum {
			t.Errorf("want at most %d", maximum)
		}
	})
}
