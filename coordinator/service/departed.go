package service

import (
	"slices"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// departed has those parties of a settled build whose records the farm state has closed.
type departed map[build.ID]build.Party

// anyDeparted says that a settled build names a worker whom the farm state no longer has.
func anyDeparted(st *raftfsm.State, b *build.Build) bool {
	return b.State == build.Settled && slices.ContainsFunc(b.Named(), func(id build.ID) bool {
		_, known := st.Worker(id)
		return !known && id != b.Requester
	})
}

// departedOf reads them from the build's transcript in the log. It returns none if the log does not have that.
func (s *Server) departedOf(b *build.Build) departed {
	var some bool
	if s.FSM.Read(func(st *raftfsm.State) { some = anyDeparted(st, b) }); !some {
		return nil
	}
	var t build.Transcript
	logged, err := s.Evidence.Lookup(b.ID)
	if err == nil && logged != nil {
		err = wire.Decode(logged.Transcript, &t)
	}
	if err != nil {
		s.Log.Warn("the log does not tell who the workers of a build were", "build", shortID(b.ID), "error", err)
		return nil
	}
	out := departed{}
	for _, p := range t.Parties {
		if p.ID != b.Requester {
			out[p.ID] = p
		}
	}
	return out
}

// withDeparted is a directory that also knows the departed workers of one build.
type withDeparted struct {
	directory
	of      *build.Build
	parties departed
}

// Worker implements directory.
func (d withDeparted) Worker(id build.ID) (*build.Worker, bool) {
	if p, ok := d.parties[id]; ok {
		return &build.Worker{ID: id, Name: p.Name, Operator: p.Operator, Machine: p.Machine, Class: p.Class}, true
	}
	return d.directory.Worker(id)
}

// Name implements directory. A worker keeps the name under which it worked. Lists do not read the log, so they call
// a departed worker by its id.
func (d withDeparted) Name(id build.ID) string {
	if w, ok := d.Worker(id); ok {
		return w.Name
	}
	name := d.directory.Name(id)
	if name == "escrow" && id != d.of.Requester && slices.Contains(d.of.Named(), id) {
		return "worker-" + shortID(id)
	}
	return name
}
