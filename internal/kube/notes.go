package kube

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/display"
	"gavel/raftfsm/build"
)

// Helm cannot ask the farm. So the chart's templates read these annotations of the Secret with the keys.
const (
	// pricesAnnotation is "true" if the farm's default pool has prices, and otherwise "false".
	pricesAnnotation = "gavel/prices"
	// lacksAnnotation has a line for each reason why the farm does not build.
	lacksAnnotation = "gavel/lacks"
	// lostAnnotation is "true" while the farm is lost, and otherwise empty.
	lostAnnotation = "gavel/lost"
)

// noteFarm writes the annotations of a farm that answers.
func (r *Release) noteFarm(ctx context.Context, admin *client.Farm, info *gavelv1.InfoResponse) error {
	status, err := admin.Farm().Cluster(ctx, &gavelv1.ClusterRequest{Abilities: true})
	if err != nil {
		return refusal.Plain(err)
	}
	var lacks []string
	for _, a := range status.Abilities {
		if a.CanBuild == display.AbilityNo || a.CanBuild == display.Waits {
			lacks = append(lacks, display.AbilityOf(a).Says)
		}
	}
	refused, err := r.RefusedWorkers(ctx)
	if refused != "" {
		lacks = slices.Insert(lacks, 0, refused)
	}
	prices := len(info.Pools) > 0 && info.Pools[0].Lane != build.LaneHouse.String()
	notes := map[string]string{pricesAnnotation: strconv.FormatBool(prices), lacksAnnotation: strings.Join(lacks, "\n"), lostAnnotation: ""}
	return errors.Join(err, r.annotate(ctx, notes))
}

// noteSilence writes the annotations of a farm in which no coordinator leads or answers, and returns the reason.
func (r *renewer) noteSilence(ctx context.Context) error {
	reason := r.release.ExplainSilence(ctx, r.addresses[0])
	notes := map[string]string{lacksAnnotation: reason.Error(), lostAnnotation: ""}
	if errors.Is(reason, ErrLost) {
		notes[lostAnnotation] = "true"
	}
	return errors.Join(reason, r.release.annotate(ctx, notes))
}

func (r *Release) annotate(ctx context.Context, wanted map[string]string) error {
	s, err := r.keys(ctx)
	if err != nil || s.version == "" {
		return err
	}
	for name, value := range wanted {
		if s.annotations[name] != value {
			patch := secretObject{Metadata: metadata{Annotations: wanted}}
			return r.do(ctx, request{method: http.MethodPatch, resource: "secrets", name: s.Name, contentType: mergePatch, body: patch}, nil)
		}
	}
	return nil
}
