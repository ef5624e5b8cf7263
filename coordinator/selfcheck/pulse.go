package selfcheck

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/members"
)

// timeKey is the gRPC trailer in which the answering coordinator sends its wall-clock time.
const timeKey = "gavel-wall-millis"

// peer holds another coordinator's status from its last pulse (health message).
type peer struct {
	name, id string // id is its id in Raft
	votes    bool
	silent   error                  // why it gave no answer; nil if it did
	pulse    *gavelv1.PulseResponse // nil if it is silent
	offset   time.Duration          // by how much its clock is ahead of this node's
	timed    bool                   // offset is known
	differs  bool                   // its state hash was another at the last entry that both knew
	damaged  bool                   // see damagedKey
	term     string                 // see termKey
}

// server implements gavelv1.VitalsServer.
type server struct {
	gavelv1.UnimplementedVitalsServer
	*Monitor
}

// Register registers the service Vitals.
func (m *Monitor) Register(g grpc.ServiceRegistrar) {
	gavelv1.RegisterVitalsServer(g, server{Monitor: m})
}

func (s server) Pulse(ctx context.Context, in *gavelv1.PulseRequest) (*gavelv1.PulseResponse, error) {
	_ = grpc.SetTrailer(ctx, metadata.Pairs(timeKey, strconv.FormatInt(time.Now().UnixMilli(), 10))) // fails only if the call has ended
	if err := s.config.Admit(ctx); err != nil {
		return nil, err
	}
	_ = grpc.SetTrailer(ctx, metadata.Pairs(damagedKey, strconv.FormatBool(s.config.Damaged()), termKey, strconv.FormatUint(s.config.Raft.Health().Term, 10)))
	v := s.now.Load()
	return &gavelv1.PulseResponse{
		StateHash: s.config.Hashes.at(in.Index), Applied: s.config.Hashes.applied(),
		Leader: v.leader, Sound: v.sound, Well: v.well, Unreached: v.unreached,
	}, nil
}

// pulseRound asks all peers concurrently for their health and for their state hash after the Raft entry at index. It records
// each answer as it arrives. It returns an error if the answers show that this node's state is wrong.
func (m *Monitor) pulseRound(ctx context.Context, index uint64) error {
	own, others := m.config.Hashes.at(index), m.config.Members.Others()
	hashes := make([][]byte, len(others))
	var asking sync.WaitGroup
	for i, of := range others {
		asking.Go(func() {
			p := pulseOf(ctx, of, index)
			hashes[i] = p.pulse.GetStateHash()
			m.mu.Lock()
			defer m.mu.Unlock()
			before := m.peers[p.id].differs
			p.differs = before && p.silent == nil
			if own != nil && len(hashes[i]) > 0 {
				p.differs = !bytes.Equal(own, hashes[i])
			}
			if p.differs && !before {
				m.config.Mismatches.Add(1)
			}
			m.peers[p.id] = p
		})
	}
	asking.Wait()
	voters, agree := m.voters(), make(map[string][]string)
	for i, of := range others {
		if hash := string(hashes[i]); voters[of.RaftID] && own != nil && len(hash) == len(own) && hash != string(own) {
			if agree[hash] = append(agree[hash], of.Name); 2*len(agree[hash]) > len(voters) {
				return fmt.Errorf("%w: after Raft entry %d, the state hash is %x here, but %x on %s", ErrOdd, index, own[:8], hash[:8], strings.Join(agree[hash], " and "))
			}
		}
	}
	return nil
}

func pulseOf(ctx context.Context, of members.Peer, index uint64) peer {
	ctx, cancel := context.WithTimeout(ctx, pulseLimit)
	defer cancel()
	p := peer{name: of.Name, id: of.RaftID}
	var trailer metadata.MD
	began := time.Now()
	p.pulse, p.silent = gavelv1.NewVitalsClient(of.Conn).Pulse(ctx, &gavelv1.PulseRequest{Index: index}, grpc.Trailer(&trailer))
	p.damaged, p.term = slices.Contains(trailer.Get(damagedKey), "true"), strings.Join(trailer.Get(termKey), ",")
	if told := trailer.Get(timeKey); len(told) == 1 {
		if millis, err := strconv.ParseInt(told[0], 10, 64); err == nil {
			p.offset, p.timed = time.UnixMilli(millis).Sub(began.Add(time.Since(began)/2)), true
		}
	}
	return p
}
