package service

import (
	"slices"

	"gavel/internal/base/shortid"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// departed holds the names and keys of a settled build's workers, by id. It is needed when some of these workers
// have since been removed from the farm state.
type departed map[build.ID]build.Party

// anyDeparted reports whether a settled build names a worker that is no longer
// in the farm state.
func anyDeparted(st *raftfsm.State, b *build.Build) bool {
	return b.State == build.Settled && slices.ContainsFunc(b.Named(), func(id build.ID) bool {
		_, known := st.Worker(id)
		return !known && id != b.Requester
	})
}

// departedOf reads a build's workers from the build's transcript in the transparency log. It returns nothing if
// all these workers are still in the farm state, or if the log lacks the transcript.
func (s *Server) departedOf(b *build.Build) departed {
	var some bool
	s.FSM.Read(func(st *raftfsm.State) { some = anyDeparted(st, b) })
	if !some {
		return nil
	}
	var t build.Transcript
	logged, err := s.Evidence.Lookup(b.ID)
	if err == nil && logged != nil {
		err = wire.Decode(logged.Transcript, &t)
	}
	if err != nil {
		s.Log.Warn("the log does not tell who the workers of a build were", "build", shortid.Of(b.ID), "error", err)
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

// withDeparted wraps a directory of workers and names. It can also look up those workers of one build that have been
// removed from the farm state.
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

// Name implements directory. A removed worker is shown with the name that it had during the build. That name comes
// from the transparency log. Build lists do not read the log, so they show the worker's id instead.
func (d withDeparted) Name(id build.ID) string {
	if w, ok := d.Worker(id); ok {
		return w.Name
	}
	name := d.directory.Name(id)
	if name == "escrow" && id != d.of.Requester && slices.Contains(d.of.Named(), id) {
		return "worker-" + shortid.Of(id)
	}
	return name
}
