package lineageclient

import (
	"context"
	"slices"
	"time"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/raftfsm/build"
)

const (
	// verdictTimeout limits the wait for pending verdicts while a file's proof is gathered. The build steps are followed
	// back level by level, and the limit applies to each level.
	verdictTimeout = 2 * time.Minute
	// hurryEvery is the minimum interval between two commands that ask the farm to verify the account's builds at once.
	// Each such command stays in the farm's log.
	hurryEvery = 2 * time.Second
)

// Waiting returns a Farm that waits for pending verdicts, and asks the farm to hurry with them. tell is as Farm.Tell.
func Waiting(c *api.Client, tell func(string)) *Farm {
	return &Farm{Client: &hurrying{Client: c}, Timeout: verdictTimeout, Tell: tell}
}

// hurrying is a client that tells the farm when somebody is waiting for a verdict. A private farm can deliver a result
// before it is verified. Unless somebody waits, the validators check such a result only when they are idle.
type hurrying struct {
	*api.Client
	told time.Time
}

func (h *hurrying) Producers(ctx context.Context, in *gavelv1.ProducersRequest) (*gavelv1.ProducersResponse, error) {
	out, err := h.Client.Producers(ctx, in)
	pending := func(p *gavelv1.Producer) bool {
		return p.Own && Assurance(p.Assurance).Verdict == assurance.Pending
	}
	if time.Since(h.told) >= hurryEvery && slices.ContainsFunc(out.GetProducers(), pending) {
		h.told = time.Now()
		_, _ = h.Do(ctx, build.TypeHurry, &build.Hurry{}) // without it the verdicts only come later
	}
	return out, err
}
