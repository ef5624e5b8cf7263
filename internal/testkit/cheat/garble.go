package cheat

import (
	"context"
	"fmt"
	"log/slog"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/worker"
)

// garbler sends sealed openings that nobody can decrypt.
type garbler struct {
	worker.Farm
	log *slog.Logger
}

// Do implements worker.Farm. The same commitment gets the same garbage each time it is sent.
func (g *garbler) Do(ctx context.Context, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error) {
	if m, ok := payload.(*build.Commit); ok {
		garbled, err := garble(m.Lodged)
		if err != nil {
			return nil, err
		}
		g.log.Warn("lodges garbage", "build", full(m.Build))
		other := *m
		other.Lodged, payload = garbled, &other
	}
	return g.Farm.Do(ctx, kind, payload)
}

// garble inverts every bit of the sealed openings.
func garble(lodged []byte) ([]byte, error) {
	var l build.Lodgement
	if err := wire.Decode(lodged, &l); err != nil {
		return nil, fmt.Errorf("garbling: %w", err)
	}
	for _, sealed := range l.Sealed {
		for i := range sealed {
			sealed[i] ^= 0xff
		}
	}
	return wire.Encode(&l), nil
}
