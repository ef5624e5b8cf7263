package client

import (
	"testing"

	"gavel/api"
	"gavel/internal/testkit/httpfakes"
)

// A client first tried the farm's port without the proxy, and gave up where only the proxy reaches the farm.
func TestAFarmBehindAProxyIsNotProbedWithoutIt(t *testing.T) {
	httpfakes.StartProxy(t, nil)
	if err := awaitReachable(t.Context(), &api.Options{Endpoints: []string{httpfakes.Proxied("127.0.0.1:0")}}); err != nil {
		t.Error(err)
	}
}
