package raftfsm

import (
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// statedRate is the price of a core-second that a worker has registered (build.Register.Rate).
type statedRate struct {
	Worker ID
	Rate   escrow.Credits
}

// Code encodes or decodes the value in its canonical form.
func (r *statedRate) Code(c *wire.Coder) {
	c.Bytes32(&r.Worker)
	r.Rate.Code(c)
}

// setRate records a worker's rate. A rate of 0 removes the record.
func (ps *participants) setRate(worker ID, rate escrow.Credits) {
	if rate == ps.rateOf(worker) {
		return
	}
	if rate == 0 {
		delete(ps.rates, worker)
	} else {
		ps.rates[worker] = &statedRate{worker, rate}
	}
	ps.touch(kindRate, worker)
}

func (ps *participants) rateOf(worker ID) escrow.Credits {
	if r := ps.rates[worker]; r != nil {
		return r.Rate
	}
	return 0
}

func (ps *participants) codeRates(c *wire.Coder) {
	codeByID(c, &ps.rates, MaxAccounts, func(r *statedRate) ID { return r.Worker })
}

// StatedRate returns the price of a core-second that a worker has registered, or 0. A spot pool that pays validators
// less gives the worker no work.
func (s *State) StatedRate(worker ID) escrow.Credits { return s.participants.rateOf(worker) }
