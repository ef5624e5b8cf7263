package service

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/proof/monthstate"
	"gavel/raftfsm"
	"gavel/raftfsm/wire"
	"gavel/verify/tlog"
)

// history serves the farm's signed rosters and its transparency log.
type history struct {
	gavelv1.UnimplementedHistoryServer
	*Server
}

// Rosters returns the roster changes that the caller does not have yet.
func (h history) Rosters(_ context.Context, in *gavelv1.RostersRequest) (*gavelv1.RostersResponse, error) {
	out := &gavelv1.RostersResponse{Led: h.Consensus.Status().Leader.Name != ""}
	h.FSM.Read(func(st *raftfsm.State) { out.Changes = rosterChanges(st, in.Known) })
	return out, nil
}

// rosterChanges returns the encoded rosters, skipping the first `known` ones.
func rosterChanges(st *raftfsm.State, known uint64) (out [][]byte) {
	chain := st.Rosters()
	for i := known; i < uint64(len(chain)); i++ {
		out = append(out, wire.Encode(&chain[i]))
	}
	return out
}

// joined reports whether this node's state has a roster that includes this coordinator. Until then a
// client would not recognise this coordinator as a member, and would give up instead of waiting.
func (s *Server) joined() (is bool) {
	s.FSM.Read(func(st *raftfsm.State) { is = st.Rosters().Names(s.id, st.Genesis().Coordinators) })
	return is
}

// showCoordinators returns the current roster, with the addresses from the farm state.
func showCoordinators(st *raftfsm.State) (out []*gavelv1.Coordinator) {
	for _, c := range st.Coordinators() {
		m, _ := st.Member(c.ID)
		out = append(out, &gavelv1.Coordinator{
			Name: c.Name, Id: idBytes(c.ID), Address: m.Addresses.API, SealKey: slices.Clone(c.SealKey), PublicKey: slices.Clone(c.Key),
		})
	}
	return out
}

// Published sends a public file of the transparency log. For a path that begins with monthstate.Prefix, it sends the
// copy of the farm state that was saved for a month.
func (h history) Published(in *gavelv1.PublishedRequest, out grpc.ServerStreamingServer[gavelv1.PublishedPart]) error {
	caller, leave, err := h.admit(out.Context(), h.pending)
	if err != nil {
		return err
	}
	defer leave()
	if !h.Known(caller) {
		return status.Error(codes.PermissionDenied, "reading the log through this API requires an account in this farm")
	}
	var raw []byte
	if strings.HasPrefix(in.Path, monthstate.Prefix) {
		if err := h.RequireAdmission(out.Context(), caller); err != nil { // the public log has no states
			return err
		}
		raw, err = h.States.Read(in.Path)
	} else {
		raw, err = tlog.ReadPublished(h.Evidence.ReadFile, in.Path)
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, tlog.ErrMalformed) {
		return status.Error(codes.NotFound, "no such file in the log")
	}
	if err != nil {
		h.Log.Warn("the log cannot be read", "error", err) // the error contains local paths, so only log it
		return status.Error(codes.Unavailable, "the log cannot be read at the moment")
	}
	for part := range slices.Chunk(raw, logFilePartBytes) {
		if err := out.Send(&gavelv1.PublishedPart{Data: part}); err != nil {
			return err
		}
	}
	return nil
}
