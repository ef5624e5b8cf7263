package kube

import (
	"context"

	"gavel/api/client"
)

const WorkerEntry = workerEntry

// RenewalRound returns one round of RenewInvitation.
func RenewalRound(release *Release, address string, wanted client.Invite, say func(string, ...any)) func(context.Context) error {
	return (&renewer{release: release, addresses: []string{address}, wanted: wanted, say: say}).round
}
