package coordinator

import (
	"maps"
	"path/filepath"
	"testing"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/verify/keys"
)

// asAdmin connects to the cluster with the admin's key.
func (c *cluster) asAdmin() *api.Client {
	c.t.Helper()
	admin, err := keys.Load(c.t.Context(), filepath.Join(filepath.Dir(c.configs[0].Genesis), "admin.key"))
	check(c.t, err)
	var coordinatorKeys [][]byte
	for i := range c.genesis.Coordinators {
		coordinatorKeys = append(coordinatorKeys, c.genesis.Coordinators[i].Key)
	}
	client, err := api.Dial(c.t.Context(), api.Options{Endpoints: c.endpoints(), Signer: commandKey{admin}, Cluster: c.genesis.Digest(), CoordinatorKeys: coordinatorKeys})
	check(c.t, err)
	c.t.Cleanup(func() { client.Close() })
	return client
}

// underRules gives a cluster that has not started another genesis.
func (c *cluster) underRules(rules build.Rules) {
	admin, err := keys.Load(c.t.Context(), filepath.Join(filepath.Dir(c.configs[0].Genesis), "admin.key"))
	check(c.t, err)
	c.genesis.Rules = rules
	check(c.t, c.genesis.Sign(admin.Sign))
	for i := range c.configs {
		c.configs[i].Genesis += ".rules"
	}
	check(c.t, WriteGenesis(c.configs[0].Genesis, c.genesis))
}

func TestCoordinatorsApplyOneRetention(t *testing.T) {
	t.Parallel()
	for name, rules := range map[string]build.Rules{"by asking each other": build.RulesAssured, "in the farm state": build.NewestRules} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 3)
			c.underRules(rules)
			c.configs[0].Retain, c.configs[1].RetainProofs, c.configs[1].StoreLease = "900d", "forever", "1s"
			for i := range c.configs {
				c.configs[i].RetainLogs = "36h"
				c.start(i)
			}
			for i := range c.configs {
				c.ready(i)
			}
			var reports *gavelv1.StoreReports
			var err error
			for range 2 { // the first call makes each coordinator state its keys
				reports, err = gavelv1.NewStoreClient(c.asAdmin().CASConn()).Status(t.Context(), &gavelv1.StoreStatusRequest{})
				check(t, err)
			}
			want := map[string]string{"retain": "900d", "retain_proofs": "forever", "retain_logs": "36h", "store_lease": "3h"}
			for i := range c.configs {
				if r := reports.Stores[i]; !maps.Equal(r.Retention, want) {
					t.Errorf("%s applies %v, want %v: %s", r.Name, r.Retention, want, r.Error)
				}
			}
		})
	}
}
