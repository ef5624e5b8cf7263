package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// decoded decodes a command's payload and passes it to handle.
func decoded[T any, P interface {
	*T
	wire.Record
}](m *build.Command, handle func(P) build.Outcome) build.Outcome {
	p := P(new(T))
	if err := wire.Decode(m.Payload, p); err != nil {
		return build.Refuse(build.CodeMalformed, "%v", err)
	}
	return handle(p)
}

// applySigned applies a command whose signature is valid.
func (s *State) applySigned(m *build.Command) build.Outcome {
	if out, known := s.applyAccess(m); known {
		return out
	}
	if out, known := s.applyOrder(m); known {
		return out
	}
	if out, known := s.applyPlatforms(m); known {
		return out
	}
	if out, known := s.applyMoney(m); known {
		return out
	}
	if out, known := s.applyAttendance(m); known {
		return out
	}
	sender := m.Sender
	switch m.Type {
	case build.TypeDeal, build.TypeComplain, build.TypeJustify, build.TypeAuctioneer:
		return s.applyMember(m)
	case build.TypeAdmit, build.TypeMint, build.TypeBurn, build.TypeGrant, build.TypePool, build.TypeCommunity, build.TypeHandover:
		return s.applyAdmin(m)
	case build.TypeKind:
		if s.Rules().Has(build.RuleKinds) { // under older rules the command is unknown, as it is to older releases
			return s.applyAdmin(m)
		}
	case build.TypeReinstate:
		if s.Rules().Has(build.RuleSuspension) {
			return s.applyAdmin(m)
		}
	case build.TypeSetPool:
		if s.Rules().Has(build.RulePoolsChange) {
			return s.applyAdmin(m)
		}
	case build.TypeTeam, build.TypeTeamUploads:
		if s.Rules().Has(build.RuleTeams) {
			return s.applyAdmin(m)
		}
	case build.TypeTeamLogs:
		if s.Rules().Has(build.RuleTeamLogs) {
			return s.applyAdmin(m)
		}
	case build.TypeJoin, build.TypeReady, build.TypeRemove, build.TypeEndorse:
		if s.Rules().Has(build.RuleMembersChange) {
			return s.applyRoster(m)
		}
	case build.TypeHurry:
		if s.Rules().Has(build.RuleIdleRebuilds) {
			return decoded(m, func(p *build.Hurry) build.Outcome { return s.hurry(sender, p) })
		}
	case build.TypeRefuteAnswer:
		if s.Rules().Has(build.RuleDirectBuilder) {
			return decoded(m, s.refuteAnswer)
		}
	case build.TypeRetain:
		if s.Rules().Has(build.RuleRetention) {
			return decoded(m, func(p *build.Retain) build.Outcome { return s.reportRetention(sender, p) })
		}
	case build.TypeRules:
		return s.setRules(m)
	case build.TypeRevoke:
		return decoded(m, func(p *build.Revoke) build.Outcome {
			out := s.keyrings.revoke(sender, p)
			if out.Code == build.Done {
				s.orders.endAll(p.Account)
				s.markets.withdrawOffers(p.Account)
				s.markRevokedGone(p.Account)
			}
			return out
		})
	case build.TypeRotate:
		return decoded(m, func(p *build.Rotate) build.Outcome { return s.keyrings.rotate(sender, p) })
	case build.TypeOpen:
		return decoded(m, func(p *build.Open) build.Outcome {
			return s.participants.open(sender, p.Key, p.Name, s.participants.operatorOf(sender), escrow.Requester)
		})
	case build.TypeRegister:
		p, err := build.DecodeRegister(m.Payload, s.Rules())
		if err != nil {
			return build.Refuse(build.CodeMalformed, "%v", err)
		}
		return s.registerOrChangeOffer(sender, p)
	case build.TypeStake:
		return decoded(m, func(p *build.Stake) build.Outcome { return s.stake(requestKey(m), sender, p.Amount) })
	case build.TypeSubmit:
		return decoded(m, func(p *build.Submit) build.Outcome { return s.submit(sender, m.Request, &p.Terms) })
	case build.TypeChallenge:
		return decoded(m, func(p *build.Challenge) build.Outcome { return s.challenge(sender, m.Request, p) })
	case build.TypeCancel:
		return decoded(m, func(p *build.Cancel) build.Outcome {
			return s.onBuild(p.Build, func(e *build.Env, b *build.Build) build.Outcome {
				if b.Leave(sender, m.Request) {
					return build.Outcome{} // it has no subject, because the build goes on
				}
				if sender == s.adminID() {
					return b.CancelAsAdmin(e, sender)
				}
				if s.ShareIndex(sender) != 0 {
					return b.CancelAsCoordinator(e, sender)
				}
				return b.Cancel(e, sender)
			})
		})
	}
	if m.Type == build.TypeLeaseBid || m.Type == build.TypeTickets || resells(m.Type, s.Rules()) {
		return s.applyBuyer(m)
	}
	return s.applyWorker(m)
}

// applyMember carries out a coordinator's command.
func (s *State) applyMember(m *build.Command) build.Outcome {
	// The key generation commands may come only from members of the next roster. TypeAuctioneer may come from
	// any known coordinator, because a build's auctioneer may belong to an older roster.
	if s.membership.find(m.Sender) == nil || m.Type != build.TypeAuctioneer && shareIndex(s.membership.nextMembers(), m.Sender) == 0 {
		return build.Refuse(build.CodeNotAllowed, "only a coordinator may do this")
	}
	switch m.Type {
	case build.TypeDeal:
		return decoded(m, func(p *build.Deal) build.Outcome { return s.groupKeys.deal(m.Sender, p) })
	case build.TypeComplain:
		return decoded(m, func(p *build.Complain) build.Outcome { return s.groupKeys.complain(m.Sender, p) })
	case build.TypeJustify:
		return decoded(m, func(p *build.Justify) build.Outcome { return s.groupKeys.justify(m.Sender, p) })
	}
	return decoded(m, func(p *build.Auctioneer) build.Outcome {
		return s.onBuild(p.Build, func(e *build.Env, b *build.Build) build.Outcome { return b.Perform(e, m.Sender, p) })
	})
}

// applyAdmin carries out an admin's command.
func (s *State) applyAdmin(m *build.Command) build.Outcome {
	if m.Sender != s.adminID() {
		return build.Refuse(build.CodeNotAllowed, "only the admin named in genesis may do this")
	}
	switch m.Type {
	case build.TypeAdmit:
		return decoded(m, func(p *build.Admit) build.Outcome { return s.participants.admitUnder(s.Rules(), p) })
	case build.TypeKind:
		return decoded(m, s.participants.setKind)
	case build.TypeReinstate:
		return decoded(m, s.reinstate)
	case build.TypeReusable:
		return decoded(m, s.setReusable)
	case build.TypeManage:
		return decoded(m, s.manage)
	case build.TypeTeam:
		return decoded(m, func(p *build.SetTeam) build.Outcome { return s.teams.set(p, s.Rules()) })
	case build.TypeTeamLogs:
		return decoded(m, s.teams.setLogs)
	case build.TypeTeamUploads:
		return decoded(m, s.teams.setUploads)
	case build.TypePool:
		defer s.adaptPoolProfiles(false) // the new pool may share workers
		return decoded(m, func(p *build.MakePool) build.Outcome { return s.markets.add(p, s.Rules()) })
	case build.TypeSetPool:
		p, err := build.DecodeSetPool(m.Payload, s.Rules())
		if err != nil {
			return build.Refuse(build.CodeMalformed, "%v", err)
		}
		return s.setPool(p)
	case build.TypeRemove:
		return decoded(m, s.removeMember)
	case build.TypeHandover:
		return decoded(m, s.groupKeys.handOver)
	case build.TypeCommunity:
		return decoded(m, func(p *build.Lend) build.Outcome {
			return s.onMarket(p.Pool, func(e *build.Env, k *build.Market) build.Outcome { return k.Lend(e, p) })
		})
	}
	return decoded(m, func(p *build.Money) build.Outcome { return s.participants.applyMoney(m.Type, requestKey(m), p) })
}

// applyBuyer applies a requester's command to buy or resell capacity in advance.
func (s *State) applyBuyer(m *build.Command) build.Outcome {
	if a, _ := s.participants.account(m.Sender); a.Role != escrow.Requester {
		return build.Refuse(build.CodeNotAllowed, "only a requester may do this, but %q has the role %v", a.Name, a.Role)
	}
	if resells(m.Type, s.Rules()) {
		return s.applyResale(m)
	}
	if m.Type == build.TypeLeaseBid {
		return decoded(m, func(p *build.LeaseBid) build.Outcome {
			return s.onMarket(p.Pool, func(e *build.Env, k *build.Market) build.Outcome { return k.BidLease(e, m.Sender, p) })
		})
	}
	return decoded(m, func(p *build.BuyTickets) build.Outcome {
		return s.onMarket(p.Pool, func(e *build.Env, k *build.Market) build.Outcome { return k.Buy(e, m.Sender, p) })
	})
}

// applyWorker applies a worker's command. Any command marks the worker as present.
func (s *State) applyWorker(m *build.Command) build.Outcome {
	w, ok := s.participants.worker(m.Sender)
	if !ok {
		return build.Refuse(build.CodeNotAllowed, "only a registered worker may do this")
	}
	if out := s.attendance.mayReturn(w.ID); out.Code != build.Done && m.Type == build.TypeUpdate {
		return out
	}
	s.participants.setAbsent(w, false)
	s.attendance.markPresent(w.ID, false)
	switch m.Type {
	case build.TypeUpdate:
		return decoded(m, func(p *build.Update) build.Outcome {
			return s.changeOffer(w, func() build.Outcome { return s.updateOffer(w, p) })
		})
	case build.TypeLimit:
		if s.Rules().Has(build.RuleStakeLimit) { // under older rules the command is unknown, as it is to older releases
			return decoded(m, func(p *build.Limit) build.Outcome {
				return s.changeOffer(w, func() build.Outcome { return s.participants.setStakeLimit(w, p) })
			})
		}
	case build.TypeHealth:
		if s.Rules().Has(build.RuleHealth) {
			return decoded(m, func(p *build.Health) build.Outcome {
				return s.changeOffer(w, func() build.Outcome { return s.attendance.reportHealth(w.ID, p) })
			})
		}
	case build.TypeHost:
		if s.Rules().Has(build.RuleHostsNamed) {
			return decoded(m, func(p *build.NameHost) build.Outcome { return s.participants.setHost(w.ID, *p) })
		}
	case build.TypeBid, build.TypePass, build.TypeReveal:
		return s.answerAuction(w, m)
	case build.TypeJoint:
		if s.Rules().Has(build.RuleJointAnswers) {
			return decoded(m, func(p *build.Joint) build.Outcome { return s.answerAuctions(w, p) })
		}
	case build.TypeAsk:
		return decoded(m, func(p *build.PlaceAsk) build.Outcome {
			return s.onMarket(p.Pool, func(e *build.Env, k *build.Market) build.Outcome { return k.Ask(e, w, p) })
		})
	case build.TypeOpenAsk:
		return decoded(m, func(p *build.OpenAsk) build.Outcome {
			return s.onMarket(p.Pool, func(e *build.Env, k *build.Market) build.Outcome { return k.OpenAsk(e, w, p) })
		})
	case build.TypeCommit:
		p, err := build.DecodeCommit(m.Payload, s.Rules())
		if err != nil {
			return build.Refuse(build.CodeMalformed, "%v", err)
		}
		return s.onBuild(p.Build, func(e *build.Env, b *build.Build) build.Outcome { return b.Commit(e, w.ID, p) })
	case build.TypeStart, build.TypeHeartbeat, build.TypeAbandon:
		return decoded(m, func(p *build.LeaseRef) build.Outcome {
			return s.onBuild(p.Build, func(e *build.Env, b *build.Build) build.Outcome {
				switch m.Type {
				case build.TypeStart:
					return b.Start(e, w.ID, p.Lease)
				case build.TypeHeartbeat:
					return b.Heartbeat(e, w.ID, p.Lease)
				}
				return b.Abandon(e, w.ID, p.Lease)
			})
		})
	}
	return build.Refuse(build.CodeMalformed, "unknown %v", m.Type)
}

// applyProven applies a command that is not signed by a sender. A tick from the leader needs no proof. Every other such
// command is authenticated by its content, for example by a beacon signature or the signatures of enough coordinators.
func (s *State) applyProven(m *build.Command, proven proofs) build.Outcome {
	switch m.Type {
	case build.TypeTick:
		return decoded(m, s.tick)
	case build.TypeBeacon:
		return decoded(m, func(p *build.Beacon) build.Outcome { return s.beacon(p, proven) })
	case build.TypeOpening:
		return decoded(m, func(p *build.OpeningOf) build.Outcome {
			if what := p.Opening.Unknown(s.Rules()); what != "" { // older releases cannot decode such an opening
				return build.Refuse(build.CodeMalformed, "the revealed result has %s, which the farm's rules do not allow", what)
			}
			return s.onBuild(p.Build, func(e *build.Env, b *build.Build) build.Outcome { return s.recordOpeningResponse(b, b.Open(e, p)) })
		})
	case build.TypeMismatch, build.TypeStored:
		if m.Type == build.TypeStored && s.Rules().Has(build.RuleSaltedOutputs) {
			return decoded(m, s.storedChecked)
		}
		return decoded(m, func(p *build.Vouched) build.Outcome {
			if out := s.checkVouches(m.Type, p); out.Code != build.Done {
				return out
			}
			return s.onBuild(p.Build, func(e *build.Env, b *build.Build) build.Outcome {
				if m.Type == build.TypeMismatch {
					return s.recordOpeningResponse(b, b.Mismatch(e, p))
				}
				return b.Stored(e, p)
			})
		})
	}
	return build.Refuse(build.CodeMalformed, "unknown %v", m.Type)
}

// storedChecked applies a TypeStored command under build.RuleSaltedOutputs. In that command the coordinators confirm
// that a build's outputs are stored, and report whether the outputs match their salted digests.
func (s *State) storedChecked(m *build.Checked) build.Outcome {
	if out := s.keyrings.checkQuorum(s.membership.currentMembers(), m.Signed(s.cluster), m.Vouches); out.Code != build.Done {
		return out
	}
	return s.onBuild(m.Build, func(e *build.Env, b *build.Build) build.Outcome { return b.StoredChecked(e, m) })
}

// checkVouches checks that enough coordinators have signed m. Which roster must sign depends on t. For
// TypeStored it is the current roster, because its members store the outputs. For TypeMismatch it is the
// build's own roster, because only its members can decrypt the workers' openings.
func (s *State) checkVouches(t build.Type, m *build.Vouched) build.Outcome {
	roster := s.membership.currentMembers()
	if t == build.TypeMismatch {
		_, roster = s.RosterOf(m.Build)
	}
	return s.keyrings.checkQuorum(roster, build.VouchBytes(t, s.cluster, m.Build, m.Lease, m.Digest), m.Vouches)
}
