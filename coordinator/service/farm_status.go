package service

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/poolhealth"
	"gavel/internal/display"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Info returns the facts about the farm that a client needs before it can sign commands.
func (s *Server) Info(ctx context.Context, in *gavelv1.InfoRequest) (*gavelv1.InfoResponse, error) {
	if _, remote := grpc.Method(ctx); remote && !s.joined() {
		return nil, status.Errorf(codes.Unavailable, "%s is not a member of the cluster yet, or is starting", s.Name)
	}
	if len(in.Challenge) > 0 {
		leave, err := s.greetings.enter(s.now())
		if err != nil {
			return nil, err
		}
		defer leave()
	}
	leader := s.Consensus.Status().Leader.Name
	info := &gavelv1.InfoResponse{Cluster: idBytes(s.cluster), Coordinator: idBytes(s.id), Node: s.Name, Leader: leader, LogUrl: s.LogURL, Early: s.Early}
	info.PublicAddress, info.PublicPages = s.PublicAddress, s.PublicPages
	info.StoreOutage = s.aboutStore(StoreHealth.Outage) != ""
	s.FSM.Read(func(st *raftfsm.State) {
		g := st.Genesis()
		info.FarmMillis, info.Genesis = s.Clock.Now(st), wire.Encode(g)
		info.Simulated, info.Currency = g.Simulated, g.Currency
		info.AuctioneerFee, info.ValidatorFee, info.UploadFee = int64(g.Params.AuctioneerFee), int64(g.Params.ValidatorFee), int64(g.Params.UploadFee)
		info.ClusterPublicKey = slices.Clone(st.ClusterKey())
		info.ChallengeBond = int64(g.Params.ChallengeBond)
		info.Rules, info.WorkerTimeoutMillis = uint32(st.Rules()), st.LeaseMillis()
		if st.Ready() {
			for _, f := range st.FormerKeys() {
				info.FormerGroupKeys = append(info.FormerGroupKeys, f.Key[:])
			}
			stage, note := st.HandoverUnderWay()
			info.Handover, info.LastHandover = stage.String(), note
			key := st.Keys().Group.Key
			info.GroupKey, info.Ready = key[:], leader != ""
		}
		for _, p := range poolsInOrder(st) {
			shown := showPool(st, p)
			showProfile(st, p, shown)
			shown.Closed, _ = st.PoolStanding(p.Name)
			showMachines(st, p, shown)
			info.Pools = append(info.Pools, shown)
		}
		settings := st.Platforms()
		if st.Rules().Has(build.RulePlatforms) {
			info.Platforms = wire.Encode(&settings)
		}
		info.Coordinators, info.RosterChanges = showCoordinators(st), rosterChanges(st, 0)
	})
	for _, m := range info.Coordinators {
		if address := s.addressOf(build.ID(m.Id)); address != "" {
			m.Address = address
		}
	}
	return info, api.Greet(info, s.Signer, in.Challenge)
}

func (s *Server) addressOf(coordinator build.ID) string {
	if coordinator == s.id {
		return s.Address
	}
	for _, p := range s.peers() {
		if p.ID == coordinator {
			return p.Address
		}
	}
	return ""
}

// showMachines adds two facts about a pool to out: how many domains have each kind of machine and each architecture, and
// how large the machines are. It skips the workers that take no work.
func showMachines(st *raftfsm.State, p *build.Pool, out *gavelv1.Pool) {
	out.KindDomains = map[string]uint32{}
	sizes := domainSizes{}
	counted, works := map[[2]string]bool{}, poolhealth.Working(st, p)
	for _, w := range st.Workers() {
		if !works(w) {
			continue
		}
		architecture, kind := build.ArchitectureOf(w.Class), st.Kind(w.ID)
		both := ""
		if architecture != "" && kind != "" {
			both = architecture + "/" + kind
		}
		for _, asked := range []string{kind, architecture, both} { // as build.Terms.Kind names them
			if pair := [2]string{asked, w.DomainIn(p)}; asked != "" && !counted[pair] {
				counted[pair] = true
				out.KindDomains[asked]++
			}
		}
		if memory := st.Memory(w.ID); memory > 0 {
			out.LeastMemoryBytes, out.MostMemoryBytes = min(cmp.Or(out.LeastMemoryBytes, memory), memory), max(out.MostMemoryBytes, memory)
		}
		sizes.add(w.DomainIn(p), st.Sandbox(w.ID).Room)
	}
	out.CommonCpuMillis, out.CommonMemoryBytes = sizes.common()
}

// showPool describes a pool and the workers that take its work. Abilities says whether they suffice for a build.
func showPool(st *raftfsm.State, p *build.Pool) *gavelv1.Pool {
	workers, works := st.Workers(), poolhealth.Working(st, p)
	out := &gavelv1.Pool{Name: p.Name, Lane: p.Lane.String(), Domain: p.Domain.String(), Class: p.Class, Shares: p.Shares, Reserve: int64(p.Batch.Reserve), Metered: p.Batch.Metered, Rules: wire.Encode(p)}
	out.SpotRate = int64(st.SpotRate(p))
	domains, working, platforms := make(map[string]bool), make(map[string]bool), make(map[string]bool)
	for _, w := range workers {
		if !works(w) {
			continue
		}
		out.Workers, out.Slots = out.Workers+1, out.Slots+w.Slots
		domains[w.DomainIn(p)] = true
		if p.Lane != build.LaneHouse || !st.Suspended(w.ID) {
			working[w.DomainIn(p)] = true
		}
		for _, root := range w.Platforms {
			platforms[root] = true
		}
	}
	out.Domains, out.Tools = uint32(len(domains)), p.Tools(workers, st.Suspended)
	out.Suspended = uint32(len(domains) - len(working))
	for root := range platforms {
		out.Platforms = append(out.Platforms, root)
	}
	slices.Sort(out.Platforms)
	return out
}

// Accounts returns all accounts, including the treasury and each build's escrow. If a worker's stake is held for a
// validation that the caller may not see, that stake is shown as free, so that the amount does not reveal who
// validates.
func (s *Server) Accounts(ctx context.Context, in *gavelv1.AccountsRequest) (*gavelv1.AccountsResponse, error) {
	caller, err := s.Caller(ctx)
	if err != nil {
		return nil, err
	}
	if in.GetAdmissions() {
		if err := s.catchUpForAdmin(ctx, caller); err != nil {
			return nil, err
		}
	}
	out := &gavelv1.AccountsResponse{}
	out.Index, _ = s.FSM.Applied()
	s.FSM.Read(func(st *raftfsm.State) {
		ledger, seen := st.Ledger(), seatVisibilityOf(st, caller)
		out.Minted, out.Burned, out.Currency = int64(ledger.Minted()), int64(ledger.Burned()), st.Genesis().Currency
		out.Treasurer = st.Name(st.Treasurer())
		for _, a := range ledger.Accounts() {
			secret := seen.hiddenStake(a.ID)
			shown := &gavelv1.Account{
				Id: idBytes(a.ID), Name: a.Name, Role: a.Role.String(),
				Available: int64(a.Available), Held: int64(a.Held - secret), Stake: int64(a.Stake + secret),
			}
			if p, ok := st.Account(a.ID); ok {
				shown.Operator = currentOperator(st, p)
				if in.GetAdmissions() {
					shown.Admission, shown.Founder = st.Admission(p.ID).String(), p.Founder
				}
			}
			sponsor, loan := st.Loan(a.ID)
			shown.Sponsor, shown.Loan = st.Name(sponsor), int64(loan)
			out.Total += shown.Available + shown.Held + shown.Stake
			out.Accounts = append(out.Accounts, shown)
		}
		if in.GetAdmissions() {
			out.Admissions = showAdmissions(st)
		}
	})
	return out, nil
}

// Workers lists registered workers, sorted by id. Each worker's load omits the validator seats that are hidden
// from the caller.
func (s *Server) Workers(ctx context.Context, in *gavelv1.WorkersRequest) (*gavelv1.WorkersResponse, error) {
	caller, err := s.Caller(ctx)
	if err != nil {
		return nil, err
	}
	if in.GetAllInvitations() {
		if err := s.catchUpForAdmin(ctx, caller); err != nil {
			return nil, err
		}
	}
	out := &gavelv1.WorkersResponse{}
	s.FSM.Read(func(st *raftfsm.State) {
		seen := seatVisibilityOf(st, caller)
		for _, w := range st.Workers() {
			engaged, all := seen.load(w)
			shown := &gavelv1.Worker{
				Id: idBytes(w.ID), Name: w.Name, Pool: w.Pool, Operator: w.Operator, Machine: w.Machine, Class: w.Class,
				Platforms: slices.Clone(w.Platforms), Absent: w.Absent, Draining: w.Draining, Engaged: engaged, SeatsHidden: !all,
				Slots: w.Slots, MinFee: int64(w.MinFee), LeasedTo: leasedTo(w), Sandbox: display.ShowSandbox(st.Sandbox(w.ID)), LeftOut: exclusions(st, w),
			}
			showMachineSize(st, w, seen, shown)
			if points, by := st.PenaltyPoints(w.ID); points > 0 {
				shown.Suspended, shown.PenaltyPoints, shown.PenaltyBuild = st.Suspended(w.ID), points, idBytes(by)
			}
			if n, last := st.OutvotedShifts(w.ID); n > 0 {
				shown.OutvotedShifts, shown.LastOutvotedShift = n, idBytes(last)
			}
			shown.Stake, shown.StakeNeeded = int64(st.WholeStake(w.ID)), int64(s.Standings.Needed(st, w))
			shown.Slashes = s.Standings.Slashes(st, w.ID)
			if st.Rests(w.ID) {
				shown.Rest = s.Standings.Rest(st, w.ID, time.Now())
			}
			showPresence(st, w, shown)
			out.Workers = append(out.Workers, shown)
		}
		showKinds(st, out.Workers)
		out.Invitations = showInvitations(st, caller, in.GetAllInvitations(), time.Now())
	})
	return out, nil
}

func leasedTo(w *build.Worker) []byte {
	if w.LeasedTo == (build.ID{}) {
		return nil
	}
	return idBytes(w.LeasedTo)
}

// Cluster asks every coordinator for its status. A coordinator that does not answer
// within a second is listed as unreachable.
func (s *Server) Cluster(ctx context.Context, in *gavelv1.ClusterRequest) (*gavelv1.ClusterResponse, error) {
	caller, err := s.Caller(ctx)
	if err != nil {
		return nil, err
	}
	own, peers := s.ownStatus(), s.peers()
	out := &gavelv1.ClusterResponse{Leader: own.Leader, Term: own.Term, Nodes: make([]*gavelv1.NodeStatus, 1+len(peers))}
	out.Nodes[0] = own
	var asking sync.WaitGroup
	for i, p := range peers {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, statusTimeout)
			defer cancel()
			answer, err := s.Members.Status(ctx, p)
			if err != nil {
				answer = &gavelv1.NodeStatus{Name: p.Name, State: "unreachable", Address: p.Address, Error: status.Convert(err).Message()}
			}
			out.Nodes[1+i] = answer
		})
	}
	asking.Wait()
	s.addMembership(s.id, own)
	for i, p := range peers {
		s.addMembership(p.ID, out.Nodes[1+i])
	}
	slices.SortFunc(out.Nodes, func(a, b *gavelv1.NodeStatus) int { return compareNames(a.Name, b.Name) })
	if in.GetAbilities() { // a follower goes on naming a dead leader for a while, so the leader's own answer counts
		out.Abilities = s.abilities("", slices.ContainsFunc(out.Nodes, func(n *gavelv1.NodeStatus) bool { return n.State == "leader" }))
		s.FSM.Read(func(st *raftfsm.State) { out.SharedHosts = sharedHosts(st) })
	}
	if in.GetUnadmitted() {
		s.FSM.Read(func(st *raftfsm.State) { out.Unadmitted = showUnadmitted(st, caller) })
	}
	return out, nil
}

// compareNames orders "c2" before "c10".
func compareNames(a, b string) int {
	if len(a) != len(b) {
		return len(a) - len(b)
	}
	if a < b {
		return -1
	}
	if a > b {
		return 1
	}
	return 0
}

// ownStatus returns this node's own status.
func (s *Server) ownStatus() *gavelv1.NodeStatus {
	c := s.Consensus.Status()
	index, hash := s.FSM.Applied()
	out := &gavelv1.NodeStatus{Name: s.Name, State: c.State, Index: index, StateHash: hash[:], Term: c.Term, Leader: c.Leader.Name, Address: s.Address, Id: idBytes(s.id)}
	out.StoreTrouble, out.StoreBehind = s.aboutStore(StoreHealth.Trouble), s.Behind != nil && s.Behind()
	s.FSM.Read(func(st *raftfsm.State) { out.FarmMillis = s.Clock.Now(st) })
	out.Warnings = s.Warnings
	if s.Expiring != nil {
		out.Warnings = slices.Concat(s.Warnings, s.Expiring())
	}
	out.Sandboxes = s.connected.sandboxes()
	if s.Faults != nil {
		out.Faults, out.StateDiffers = s.Faults()
	}
	if s.Changing != nil {
		out.Changing = s.Changing()
	}
	var err error
	if out.KnownRules, err = s.knownRules(); err != nil {
		out.Error = err.Error()
	}
	return out
}
