package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"gavel/api"
	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/base/printable"
	"gavel/internal/kube"
	"gavel/internal/logins"
)

// majorityCure follows each message about a lost majority.
const majorityCure = "Start coordinators, or repair their network, until more than half reach each other. " +
	"If half or more are lost for good, see gavel cluster recover --help"

// ownRelease returns the Helm release in whose pod the command runs. It returns nil elsewhere, and if --farm names a farm.
func ownRelease(call *connect.Call) (*kube.Release, error) {
	name := os.Getenv(kube.ReleaseVariable)
	if name == "" || call.Farm != "" {
		return nil, nil
	}
	return kube.Open(name, kube.AccountDir)
}

// explainSilence adds the likely cause and its cure to the error of a farm that does not answer at its address. A load
// balancer sends nothing to coordinators without a majority, so the error alone would blame the address.
func explainSilence(ctx context.Context, call *connect.Call, err error) error {
	at, locateErr := logins.Locate(call.Farm)
	if !errors.Is(err, api.ErrNoCluster) || locateErr != nil || len(at.Addresses) == 0 {
		return err
	}
	if release, _ := ownRelease(call); release != nil { // without Kubernetes the general advice still holds
		return &cli.Exit{Code: client.ExitNoFarm, Err: release.ExplainSilence(ctx, at.Addresses[0])}
	}
	return &cli.Exit{Code: client.ExitNoFarm, Err: fmt.Errorf("%w\nIf this address has worked before, the farm may have lost its majority: "+
		"a load balancer or a Service of Kubernetes then refuses all connections. %s", err, majorityCure)}
}

// kubernetesFaults returns what Kubernetes knows beyond the report: why no coordinator leads, or that it refuses the
// workers' pods.
func kubernetesFaults(ctx context.Context, call *connect.Call, r *ClusterReport) (faults []string) {
	var text string
	release, err := ownRelease(call)
	switch {
	case release == nil:
	case slices.ContainsFunc(r.Nodes, func(n clusterNodeReport) bool { return n.State == "leader" }):
		text, err = release.RefusedWorkers(ctx)
	case len(r.Nodes) > 0:
		text = release.ExplainSilence(ctx, r.Nodes[0].Address).Error()
	}
	if err != nil {
		call.Term.Say("warning: Kubernetes was not asked about the pods: %v", err)
	}
	for line := range strings.Lines(text) {
		faults = append(faults, printable.Spaced(strings.TrimSpace(line)))
	}
	return faults
}
