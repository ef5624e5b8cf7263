package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// link is the way from one host to another. The way back is another link.
type link struct{ from, to string }

// weather is what happens to what a link carries.
type weather struct {
	cut   bool          // nothing arrives until the link is mended
	delay time.Duration // beyond the usual
	loss  float64       // share of writes that are lost and sent again, as TCP does
	speed int           // bytes a second for each connection; 0 is no limit
}

// network connects hosts by streams of bytes. Hosts are named by their addresses. Its streams
// behave as TCP's do: nothing is lost, doubled or swapped, but what is sent over a cut link
// waits, and a host that crashed resets its connections or says nothing at all.
type network struct {
	closed  sync.Map     // addresses whose ports refuse connections
	written atomic.Int64 // bytes, on all connections
	far     atomic.Int64 // of those, on links of limited speed

	mu        sync.Mutex // guards what follows
	random    *rand.Rand
	links     map[link]weather
	turned    chan struct{} // closed at the next change of links
	listeners map[string]*listener
	ends      map[*end]bool  // of open connections
	crashes   map[string]int // how often each host has crashed
	ports     int
	over      bool // nothing can be dialled any more
}

const (
	usualDelay  = 200 * time.Microsecond // and up to as much again
	resendAfter = 200 * time.Millisecond // a lost segment, and twice as long each time
	windowBytes = 1 << 20                // that a stream takes before the other end reads
)

func newNetwork(random *rand.Rand) *network {
	return &network{random: random, links: map[link]weather{}, turned: make(chan struct{}), listeners: map[string]*listener{}, ends: map[*end]bool{}, crashes: map[string]int{}}
}

// set changes what happens on a link; the zero weather is fair.
func (n *network) set(l link, w weather) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.links[l] = w
	close(n.turned)
	n.turned = make(chan struct{})
}

// heal makes all links fair.
func (n *network) heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.links)
	close(n.turned)
	n.turned = make(chan struct{})
}

func (n *network) look(l link) (w weather, turned <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.links[l], n.turned
}

// travel is how long a write takes on a link.
func (n *network) travel(l link) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	w := n.links[l]
	d := usualDelay + time.Duration(n.random.Int64N(int64(usualDelay))) + w.delay
	for resend := resendAfter; w.loss > 0 && n.random.Float64() < w.loss && resend < 10*time.Second; resend *= 2 {
		d += resend
	}
	return d
}

// crash ends all connections of a host. Its own process, which is still to end, gets errors at
// once, and cannot dial again. Others get an error too, but of a host without power they hear
// nothing until it returns.
func (n *network) crash(host string, power bool) {
	failing := map[*end]error{}
	defer func() { // without the lock, which a reader takes while it holds its stream's
		for e, err := range failing {
			e.fail(err)
		}
	}()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.crashes[host]++
	for address, l := range n.listeners {
		if hostOf(address) == host {
			l.shut()
			delete(n.listeners, address)
		}
	}
	for e := range n.ends {
		if e.host != host {
			continue
		}
		e.silent.Store(power)
		failing[e] = net.ErrClosed
		delete(n.ends, e)
		if !power {
			failing[e.peer] = syscall.ECONNRESET
			delete(n.ends, e.peer)
		}
	}
}

// end ends all connections, and allows no new ones.
func (n *network) end() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.over = true
	for e := range n.ends {
		e.fail(net.ErrClosed)
	}
	clear(n.ends)
}

// back resets what others still hold of connections from before the host's last crash.
func (n *network) back(host string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for e := range n.ends {
		if e.peer.host == host && !n.ends[e.peer] {
			e.fail(syscall.ECONNRESET)
			delete(n.ends, e)
		}
	}
}

func hostOf(address string) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		panic(fmt.Sprintf("the simulation uses the address %q: %v", address, err))
	}
	return host
}

// place is an address of the simulated network.
type place string

func (place) Network() string  { return "tcp" }
func (p place) String() string { return string(p) }

// listener takes connections to one address.
type listener struct {
	net     *network
	address string
	queue   chan *end
	closed  chan struct{}
	once    sync.Once
}

func (n *network) listen(address string) (net.Listener, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.listeners[address] != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: place(address), Err: syscall.EADDRINUSE}
	}
	l := &listener{net: n, address: address, queue: make(chan *end, 128), closed: make(chan struct{})}
	n.listeners[address] = l
	return l, nil
}

func (l *listener) shut() { l.once.Do(func() { close(l.closed) }) }

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case e := <-l.queue:
		return e, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	if l.net.listeners[l.address] == l {
		delete(l.net.listeners, l.address)
	}
	l.shut()
	return nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return place(l.address) }

// dialer connects one process to an address.
type dialer func(ctx context.Context, address string) (net.Conn, error)

// dialer returns that of a process which starts on a host now. It works until the host crashes.
// The goroutines of a crashed process run on for a while, and a leader among them would otherwise
// commit entries that its disk does not have.
func (n *network) dialer(host string) dialer {
	n.mu.Lock()
	defer n.mu.Unlock()
	crashes := n.crashes[host]
	return func(ctx context.Context, address string) (net.Conn, error) {
		return n.dial(ctx, host, crashes, address)
	}
}

// dial connects a host to an address, unless it has crashed more often than that by then.
func (n *network) dial(ctx context.Context, from string, crashes int, address string) (net.Conn, error) {
	there, back := link{from, hostOf(address)}, link{hostOf(address), from}
	failed := func(err error) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: place(address), Err: err}
	}
	trip := time.NewTimer(n.travel(there) + n.travel(back))
	defer trip.Stop()
	select {
	case <-trip.C:
	case <-ctx.Done():
		return failed(ctx.Err())
	}
	for {
		out, turned := n.look(there)
		in, _ := n.look(back)
		if !out.cut && !in.cut {
			break
		}
		select {
		case <-turned:
		case <-ctx.Done():
			return failed(ctx.Err())
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.crashes[from] > crashes {
		return failed(net.ErrClosed)
	}
	l := n.listeners[address]
	if _, closed := n.closed.Load(address); l == nil || n.over || closed {
		return failed(syscall.ECONNREFUSED)
	}
	n.ports++
	a := &end{net: n, host: from, local: place(fmt.Sprintf("%s:%d", from, 10_000+n.ports%50_000)), remote: place(address)}
	b := &end{net: n, host: hostOf(address), local: a.remote, remote: a.local, peer: a}
	a.peer = b
	a.in, b.in = newStream(n, back), newStream(n, there)
	select {
	case l.queue <- b:
	default:
		return failed(errors.New("too many connections wait to be accepted"))
	}
	n.ends[a], n.ends[b] = true, true
	return a, nil
}
