package coordinator

import (
	"context"
	"io"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/cas"
)

// near implements execution.Near for this machine's programs.
type near struct{ *local }

// ownCall marks the context of a call that this process makes for this machine's programs.
type ownCall struct{}

// Open implements execution.Near.
func (n near) Open(ctx context.Context, d cas.Digest) (io.ReadCloser, error) {
	account, err := n.node.service.AccountOf(n.key.ID)
	if err != nil {
		return nil, err
	}
	return n.node.stores.access.View(account).Open(ctx, d)
}

// GetActionResult implements execution.Near.
func (n near) GetActionResult(ctx context.Context, q *repb.GetActionResultRequest) (*repb.ActionResult, error) {
	return n.results.GetActionResult(context.WithValue(ctx, ownCall{}, true), q)
}

// UpdateActionResult implements execution.Near.
func (n near) UpdateActionResult(ctx context.Context, q *repb.UpdateActionResultRequest) (*repb.ActionResult, error) {
	return n.results.UpdateActionResult(context.WithValue(ctx, ownCall{}, true), q)
}
