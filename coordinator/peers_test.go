package coordinator

import (
	"net"
	"os"
	"os/exec"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"gavel/cas/grpctuning"
	"gavel/internal/testkit/httpfakes"
)

// With HTTPS_PROXY set for registries, coordinators called each other through the proxy, which refused their port.
func TestCoordinatorsCallEachOtherWithoutTheProxy(t *testing.T) {
	const variable = "GAVEL_TEST_PEER"
	if address := os.Getenv(variable); address != "" { // gRPC reads HTTPS_PROXY once, so the caller is a new process
		conn, err := grpc.NewClient(address, grpctuning.Client(false, Surroundings{}.dialOption(), grpc.WithTransportCredentials(insecure.NewCredentials()))...)
		check(t, err)
		defer conn.Close()
		_, err = grpc_health_v1.NewHealthClient(conn).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{})
		check(t, err)
		return
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	peer := grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(peer, health.NewServer())
	go peer.Serve(l)
	defer peer.Stop()
	p := httpfakes.StartProxy(t, nil)
	t.Setenv(variable, httpfakes.Proxied(l.Addr().String()))
	if out, err := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$").CombinedOutput(); err != nil || p.Calls.Load() > 0 {
		t.Errorf("after %d calls of the proxy: %v\n%s", p.Calls.Load(), err, out)
	}
}
