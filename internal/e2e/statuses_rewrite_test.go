package e2e

import (
	"encoding/json"
	"sync/atomic"

	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/verify/logleaves"
)

func init() { encoding.RegisterCodecV2(rewritingCodec{encoding.GetCodecV2(proto.Name)}) }

// A rewrite changes what the farm says about a settled build. It stands for an ending that a real farm
// reaches only by chance or after minutes.
type rewrite func(*gavelv1.Build)

// current applies to the commands that run in this process. The farm's nodes are other processes.
var current atomic.Pointer[rewrite]

type rewritingCodec struct{ encoding.CodecV2 }

func (c rewritingCodec) Unmarshal(data mem.BufferSlice, into any) error {
	err := c.CodecV2.Unmarshal(data, into)
	if b, ok := into.(*gavelv1.Build); ok && b.State == build.Settled.String() {
		if change := current.Load(); change != nil && *change != nil {
			(*change)(b)
		}
	}
	if answer, ok := into.(*gavelv1.AttestationsResponse); ok && withdrawal.Load() != nil {
		answer.Status = *withdrawal.Load()
	}
	return err
}

// withdrawal is an unsigned status list that replaces the farm's. A command waits for the list that names a withdrawal.
var withdrawal atomic.Pointer[string]

func withdrawn(b *gavelv1.Build) {
	b.WithdrawnBy = b.Result
	w := logleaves.Withdrawal{Type: logleaves.TypeWithdrawal, Number: 1}
	w.Build = logleaves.Hex(b.Id)
	entry, _ := json.Marshal(w) // a wrong list only makes the test slow
	list, _ := (&logleaves.Status{Events: []logleaves.Event{{Entry: entry}}}).Bytes()
	withdrawal.Store(new(`{"note":"","status":` + string(list) + `}`))
}
