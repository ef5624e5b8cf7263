package coordinator

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// Each command of a user is a process of its own, which may reach another coordinator than the one before. So what one
// coordinator has confirmed every other one must know as soon as it is greeted.
func TestWhatOneCoordinatorConfirmsAllKnow(t *testing.T) {
	c := newCluster(t, 3)
	for i := range c.configs {
		c.start(i)
	}
	var farms []gavelv1.FarmClient
	for i := range c.configs {
		c.ready(i)
		conn, err := grpc.NewClient(c.configs[i].self().Address, grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithPerRPCCredentials(api.NewCredentials(c.genesis.Digest(), api.AudienceFarm, commandKey{c.member})))
		check(t, err)
		defer conn.Close()
		farms = append(farms, gavelv1.NewFarmClient(conn))
	}
	open := func(name string) {
		key := newKey(t, filepath.Join(t.TempDir(), name))
		client, err := api.Dial(t.Context(), api.Options{Endpoints: c.endpoints()[:1], Signer: commandKey{key}})
		check(t, err)
		defer client.Close()
		_, err = client.Do(t.Context(), build.TypeOpen, &build.Open{Key: key.Public, Name: name})
		check(t, err)
	}
	for n := range 20 {
		name := fmt.Sprintf("user-%d", n)
		open(name)
		for i, farm := range farms {
			_, err := farm.Info(t.Context(), &gavelv1.InfoRequest{})
			check(t, err)
			accounts, err := farm.Accounts(t.Context(), &gavelv1.AccountsRequest{})
			check(t, err)
			if !slices.ContainsFunc(accounts.Accounts, func(a *gavelv1.Account) bool { return a.Name == name }) {
				t.Fatalf("%s does not know %s, whose account %s has confirmed", c.configs[i].Name, name, c.configs[0].Name)
			}
		}
	}
}
