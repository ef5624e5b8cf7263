package sim

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"sync/atomic"

	"github.com/opencontainers/go-digest"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/sandbox"
	genuine "gavel/worker"
)

// Each machine has a rank. A machine offers the image, the profile and the size of its rank, and those of the lower
// ranks. Liars claim the highest, but have only the usual memory.
const (
	usual = iota
	equipped
	claimed
)

// profileNumbers has the profile of each rank. It skips number 2, which a worker states only under the newer rules.
var profileNumbers = [...]uint32{usual: 1, equipped: 3, claimed: 4}

// machine is a real worker, and its sandbox.
type machine struct {
	*worker // for its name, key and address
	world   *world
	liar    bool // the ledger's lock guards this and the next
	copies  bool // as a liar it only repeats the forgeries of others
	rank    int
	big     bool   // it is of the kind "big"
	tools   string // the name of its sandbox, which is a part of its class
	halt    func() // nil while it is stopped

	engineDown atomic.Bool
}

// Ping tells the worker whether its engine answers.
func (m *machine) Ping(context.Context) error {
	if m.engineDown.Load() {
		return sandbox.ErrUnavailable
	}
	return nil
}

func memoryOf(rank int) int64 { return 4 << 30 << (2 * rank) }

// memoryBytes returns the memory that a machine really has.
func (m *machine) memoryBytes() int64 {
	if m.rank == claimed {
		return memoryOf(usual)
	}
	return memoryOf(m.rank)
}

func imageOf(rank int) sandbox.Image {
	layer := bytes.Repeat([]byte{0}, 1024*(1+rank)) // an empty archive
	id := digest.FromBytes(layer)
	open := func(context.Context) (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(layer)), nil }
	return sandbox.Image{
		Config: fmt.Appendf(nil, `{"architecture":"amd64","os":"linux","rootfs":{"type":"layers","diff_ids":[%q]}}`, id),
		Layers: []sandbox.Layer{{DiffID: id, Size: int64(len(layer)), Open: open}},
	}
}

// Roots implements sandbox.Runner.
func (m *machine) Roots(context.Context) ([]string, error) {
	roots := []string{sandbox.HostRoot}
	for rank := range m.rank + 1 {
		roots = append(roots, imageOf(rank).Root())
	}
	return roots, nil
}

// Describe implements sandbox.Runner.
func (m *machine) Describe() sandbox.Description {
	d := sandbox.Description{Name: m.tools, InputUID: -1, InputGID: -1}
	for rank := range m.rank + 1 {
		d.Profiles = append(d.Profiles, sandbox.Profile{Number: profileNumbers[rank]})
	}
	return d
}

// Close implements sandbox.Runner.
func (*machine) Close() error { return nil }

// ownTools are tools that no other machine has.
const ownTools = "own"

// loner states a class with ownTools, where the worker states that of the test's machine.
type loner struct{ genuine.Farm }

// Do implements worker.Farm.
func (l loner) Do(ctx context.Context, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error) {
	if m, ok := payload.(*build.Register); ok {
		own := *m
		own.Class += "/" + ownTools + "-" + m.Name
		payload = &own
	}
	return l.Farm.Do(ctx, kind, payload)
}

// boot starts the worker with some tools, or starts it again.
func (m *machine) boot(tools string) {
	if m.halt != nil {
		m.halt()
	}
	m.tools = tools
	w := m.world
	c := genuine.Config{
		Name: m.name, Dir: filepath.Join(w.farm.dir, m.name), KeyFile: w.keyOf(m.name), Pool: m.pool, Operator: m.operator, Machine: "machine-" + m.name,
		Stake: genuine.Amount(m.stake), Slots: 2, Sandbox: tools, MemoryBytes: memoryOf(m.rank), DrainAfterSlash: new(false), LogLevel: "warn",
	}
	if tools == ownTools {
		c.Sandbox = genuine.SandboxNative
	}
	if m.pool == poolMarket {
		c.Price = new(genuine.Amount(10_000))
		if m.liar {
			*c.Price /= 2
		}
		c.Rate = c.Price
	}
	for _, n := range w.farm.nodes {
		c.Endpoints = append(c.Endpoints, n.address())
	}
	inform := func(p *genuine.Parts) error {
		p.Executor = informer{p.Executor, m}
		if tools == ownTools {
			p.Farm = loner{p.Farm}
		}
		return nil
	}
	ctx, cancel := context.WithCancel(w.ctx)
	ended := make(chan struct{})
	m.halt = func() { cancel(); <-ended }
	w.running.Go(func() {
		defer close(ended)
		if err := genuine.Run(ctx, c, genuine.Surroundings{Dial: w.farm.net.dialer(m.host), Runner: m, Replace: inform}); err != nil {
			w.find("%s ended by itself: %v", m.name, err)
		}
	})
}
