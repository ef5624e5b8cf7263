package coordinator

import (
	"context"
	"net"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"google.golang.org/grpc"

	"gavel/cas/remote"
	"gavel/coordinator/consensus"
	"gavel/internal/node/localuser"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm"
)

// Surroundings holds the functions through which a node uses the network and the disk. A nil field
// selects this machine's default. Simulations set the fields.
type Surroundings struct {
	// Listen listens for gRPC on a HOST:PORT.
	Listen func(address string) (net.Listener, error)
	// UserOf returns the id of the user at the other end of a connection that Listen has accepted.
	UserOf func(net.Conn) (uint32, error)
	// Dial connects to another coordinator's gRPC server.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Stream listens for Raft connections on a HOST:PORT and dials the other nodes.
	Stream func(address string) (raft.StreamLayer, error)
	// OpenDisk opens Raft's log.
	OpenDisk func(raftboltdb.Options) (consensus.Disk, error)
	// OpenBucket opens a store in S3. Set it to s3.Open of cas/remote/s3. If it is nil, S3 is not
	// supported, and the program need not link the S3 client.
	OpenBucket func(at remote.Address, recordUse time.Duration) (remote.Service, error)
	// Applied is called after each entry, in order and with the state locked.
	Applied func(fsm *raftfsm.FSM, a raftfsm.Applied)
	// Synced is called after each synced write to the store's database or to the database of answers.
	Synced func()
	// Called is called whenever a gRPC call has ended.
	Called func()
	// Opened is called when the Remote Execution API starts. Its argument returns the configuration of the pipeline that
	// would serve a given call.
	Opened func(parts func(call context.Context) (pipeline.Config, error))
}

// dialOption returns the gRPC dial option for connections to other coordinators. These connections ignore HTTPS_PROXY,
// which is meant for registries and buckets, and which Raft's connections cannot use either.
func (s Surroundings) dialOption() grpc.DialOption {
	if s.Dial == nil {
		return grpc.WithNoProxy()
	}
	return grpc.WithContextDialer(s.Dial)
}

// orMachine fills nil fields with this machine's defaults.
func (s Surroundings) orMachine() Surroundings {
	if s.Listen == nil {
		s.Listen = func(address string) (net.Listener, error) { return net.Listen("tcp", address) }
	}
	if s.UserOf == nil {
		s.UserOf = localuser.Of
	}
	if s.Applied == nil {
		s.Applied = func(*raftfsm.FSM, raftfsm.Applied) {}
	}
	return s
}
