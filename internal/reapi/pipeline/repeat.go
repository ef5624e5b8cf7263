package pipeline

import (
	"context"

	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/tree"
)

// Repeat builds an action again and waits for its verdict. raw and command are already in the farm's form, and the inputs must be in
// the store. Repeat ignores the cache and all earlier builds. An empty pool means the order's pool. The answer has no Result.
func (p *Pipeline) Repeat(ctx context.Context, raw, command []byte, pool string) (Answer, error) {
	p.tasks.active.Add(1)
	defer p.tasks.active.Add(-1)
	of, err := action.Decode(raw, command)
	if err != nil {
		return Answer{}, err
	}
	inputs, err := tree.Load(ctx, p.farm.store, of.InputRoot, tree.Limits{})
	if err != nil {
		return Answer{}, err
	}
	a := Action{Name: of.Digest, Fresh: true, verified: true, Prepared: &Prepared{
		Action: of, Place: action.Place{Pool: pool}, Blobs: map[cas.Digest][]byte{of.Digest: raw, of.Command: command},
		InputBytes: inputs.Totals.Bytes, inputs: inputs.Totals.Entries + outputWeight*int64(len(of.Outputs)),
	}}
	// An action with a source commit, packages, reports or a withheld command must be built alone, because a
	// shift's attestation cannot record these.
	if of.Source != "" || of.DependencyRoot != (cas.Digest{}) || of.Salt != nil || len(of.Reports) > 0 {
		return p.batcher.finish(ctx, a, outcome{again: 1})
	}
	return p.batcher.Execute(ctx, a)
}
