package coordinator

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas/remote/s3"
	"gavel/internal/testkit/httpfakes"
	"gavel/internal/testkit/ports"
)

// With the bucket down no coordinator was ready, so a load balancer had none, and no client could learn the reason.
func TestALoadBalancerKeepsCoordinatorsThatAllLackTheBucket(t *testing.T) {
	for _, pair := range httpfakes.S3Env {
		name, value, _ := strings.Cut(pair, "=")
		t.Setenv(name, value)
	}
	c, bucket, metrics := newCluster(t, 2), httpfakes.StartS3(t), ports.Apart(t, 2)
	c.in.OpenBucket = s3.Open
	var reaches [2]atomic.Bool
	for i := range c.configs {
		endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if reaches[i].Load() {
				bucket.ServeHTTP(w, r)
			} else {
				http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
			}
		}))
		t.Cleanup(endpoint.Close)
		c.configs[i].Store = "s3://builds/farm?region=here&endpoint=" + endpoint.URL
		c.configs[i].MetricsListen = metrics[i]
		c.start(i)
	}
	admin, err := api.Dial(t.Context(), api.Options{Endpoints: c.endpoints(), Signer: commandKey{c.admin}})
	check(t, err)
	defer admin.Close()
	eventually(t, "the status of both coordinators names the bucket", func() bool {
		view, err := admin.Farm().Cluster(t.Context(), &gavelv1.ClusterRequest{})
		return err == nil && len(view.Nodes) == 2 && strings.Contains(view.Nodes[0].StoreTrouble, "s3://builds/farm") && strings.Contains(view.Nodes[1].StoreTrouble, "s3://builds/farm")
	})
	eventually(t, "the health monitor of both coordinators counts the bucket as a fault", func() bool {
		view, err := admin.Farm().Cluster(t.Context(), &gavelv1.ClusterRequest{})
		return err == nil && len(view.Nodes) == 2 && len(view.Nodes[0].Faults) > 0 && len(view.Nodes[1].Faults) > 0
	})
	passes := func(i int, path string) bool {
		code, _ := fetch(t, metrics[i], path)
		return code == http.StatusOK
	}
	for i := range c.configs {
		eventually(t, "only the load balancer's check passes", func() bool { return passes(i, "/readyz?balancer") && !passes(i, "/readyz") })
	}

	reaches[1].Store(true)
	eventually(t, "the load balancer has only the coordinator with a store", func() bool { return !passes(0, "/readyz?balancer") && passes(1, "/readyz?balancer") })

	reaches[0].Store(true)
	c.ready(0)
	c.stops[1]()
	eventually(t, "a coordinator without a leader leaves the load balancer", func() bool { return !passes(0, "/readyz?balancer") })
}
