package grpctuning

import (
	"context"
	"errors"
	"net"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// A pod that was started again has its old name and a new address.
func TestTheDialerGetsTheName(t *testing.T) {
	dialed := make(chan string, 1)
	conn, err := grpc.NewClient("localhost:7300", Client(false, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(_ context.Context, address string) (net.Conn, error) {
			select {
			case dialed <- address:
			default:
			}
			return nil, errors.New("the test connects to nothing")
		}))...)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.Connect()
	if got := <-dialed; got != "localhost:7300" {
		t.Errorf("it dials %s", got)
	}
}
