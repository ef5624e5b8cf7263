package proving

import (
	"context"
	"slices"
	"time"

	"gavel/api"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/remote"
	"gavel/raftfsm/build"
)

const (
	// verdictPatience is how long a walk waits for the verdicts of one level.
	verdictPatience = 2 * time.Minute
	// hurryEvery is the pause between two commands that hurry the account's builds. Each stays in the farm's log.
	hurryEvery = 2 * time.Second
)

func lineageOf(farm *client.Farm) lineage.Farm {
	return &remote.Farm{Client: &hurrying{Client: farm.Client}, Patience: verdictPatience, Tell: func(sentence string) { farm.Tell("%s", sentence) }}
}

// hurrying tells the farm when somebody waits for a verdict, because rebuilds of early answers wait for idle time.
type hurrying struct {
	*api.Client
	told time.Time
}

func (h *hurrying) Producers(ctx context.Context, in *gavelv1.ProducersRequest) (*gavelv1.ProducersResponse, error) {
	out, err := h.Client.Producers(ctx, in)
	pending := func(p *gavelv1.Producer) bool {
		return p.Own && remote.Assurance(p.Assurance).Verdict == assurance.Pending
	}
	if time.Since(h.told) >= hurryEvery && slices.ContainsFunc(out.GetProducers(), pending) {
		h.told = time.Now()
		_, _ = h.Do(ctx, build.TypeHurry, &build.Hurry{}) // without it the verdicts only come later
	}
	return out, err
}
