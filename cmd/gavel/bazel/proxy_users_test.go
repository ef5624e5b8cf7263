package bazel

import (
	"errors"
	"net"
	"os"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

func TestOnlyMeServesItsOwnerAndRoot(t *testing.T) {
	me := uint32(os.Geteuid())
	for name, c := range map[string]struct {
		uid     uint32
		unknown error
		served  bool
	}{"its owner": {me, nil, true}, "root": {0, nil, true}, "another user": {me + 1, nil, false}, "an unknown user": {0, errors.New("closed"), false}} {
		t.Run(name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			g := grpc.NewServer(tellUsersApart(func(net.Conn) (uint32, error) { return c.uid, c.unknown }, true)...)
			grpc_health_v1.RegisterHealthServer(g, health.NewServer())
			go g.Serve(l)
			defer g.Stop()
			conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			client := grpc_health_v1.NewHealthClient(conn)
			_, unary := client.Check(t.Context(), &grpc_health_v1.HealthCheckRequest{})
			s, stream := client.Watch(t.Context(), &grpc_health_v1.HealthCheckRequest{})
			if stream == nil {
				_, stream = s.Recv()
			}
			for _, err := range []error{unary, stream} {
				if c.served && err != nil || !c.served && (status.Code(err) != codes.PermissionDenied || !strings.Contains(err.Error(), "--only-me")) {
					t.Errorf("served %v: %v", c.served, err)
				}
			}
		})
	}
}
