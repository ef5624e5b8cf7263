package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	nearAddress = "10.99.0.1" // of the coordinators' site
	farAddress  = "10.99.0.2" // of the site of workers, proxies and Bazel
	// shortTrip is the round trip with which a longer one is compared.
	shortTrip = 2 * time.Millisecond
	// linePackets is how many packets the line holds in each direction: 1 Gbit/s for most of a second.
	linePackets = 1 << 16
	// insideVariable tells the benchmark that it has a network namespace of its own.
	insideVariable = "GAVEL_BENCH_INSIDE"
)

// line joins two sites, each a network namespace, and delays every packet. The kernel's netem is not
// everywhere, so the packets pass through two TUN devices. A nil line is one machine.
type line struct {
	far   *exec.Cmd    // keeps the far namespace
	delay atomic.Int64 // in each direction, in nanoseconds
}

// newLine starts this program again in a network namespace of its own, if it has none yet, and makes the far site.
func newLine(ctx context.Context, f *farms) (*line, error) {
	if os.Getenv(insideVariable) == "" {
		unshare, err := exec.LookPath("unshare")
		if err = errors.Join(err, os.Remove(f.dir)); err != nil {
			return nil, err
		}
		return nil, syscall.Exec(unshare, append([]string{unshare, "--net"}, os.Args...), append(os.Environ(), insideVariable+"=1"))
	}
	l := &line{far: exec.Command("sleep", "infinity")}
	l.far.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Setpgid: true}
	if err := l.far.Start(); err != nil {
		return nil, err
	}
	f.stops = append(f.stops, func() { l.far.Process.Kill(); l.far.Wait() })
	near, errNear := openTUN("near")
	far, errFar := openTUN("far")
	if err := errors.Join(errNear, errFar); err != nil {
		return nil, err
	}
	go l.carry(near, far)
	go l.carry(far, near)
	up := "ip link set lo up && ip addr add %s peer %s dev %s && ip link set %[3]s txqueuelen %d up"
	_, errNear = output(command(ctx, "sh", "-c", fmt.Sprintf(up+" && ip link set far netns %d", nearAddress, farAddress, "near", linePackets, l.far.Process.Pid)))
	_, errFar = output(l.command(ctx, "sh", "-c", fmt.Sprintf(up, farAddress, nearAddress, "far", linePackets)))
	return l, errors.Join(errNear, errFar)
}

func openTUN(name string) (*os.File, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("opening /dev/net/tun: %w", err)
	}
	request, _ := unix.NewIfreq(name) // it fails only for a long name
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return nil, errors.Join(fmt.Errorf("making the device %s: %w", name, err), unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), name), nil
}

// carry passes packets in one direction, until the program ends. A packet that cannot be written is lost, as on any line.
func (l *line) carry(from, to *os.File) {
	type packet struct {
		due   time.Time
		bytes []byte
	}
	queue, buffer := make(chan packet, linePackets), make([]byte, 1<<16)
	defer close(queue)
	go func() {
		for p := range queue {
			time.Sleep(time.Until(p.due))
			to.Write(p.bytes)
		}
	}()
	for n, err := from.Read(buffer); err == nil; n, err = from.Read(buffer) {
		queue <- packet{time.Now().Add(time.Duration(l.delay.Load())), slices.Clone(buffer[:n])}
	}
}

func (l *line) setTrip(d time.Duration) {
	if l != nil {
		l.delay.Store(int64(d / 2))
	}
}

// command returns a command that runs at the far site.
func (l *line) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	if l == nil {
		return command(ctx, program, args...)
	}
	return command(ctx, "nsenter", append([]string{"--net", "--target", fmt.Sprint(l.far.Process.Pid), program}, args...)...)
}

// copySeconds returns how long a plain TCP connection takes to bring so many bytes over the line.
func (l *line) copySeconds(ctx context.Context, size int) (float64, error) {
	listener, err := net.Listen("tcp", nearAddress+":0")
	if err != nil {
		return 0, err
	}
	defer listener.Close()
	go func() {
		if c, err := listener.Accept(); err == nil {
			io.Copy(io.Discard, c)
			c.Close()
		}
	}()
	began := time.Now()
	_, err = output(l.command(ctx, "socat", "-b", "262144", "-t", "600", fmt.Sprintf("OPEN:/dev/zero,readbytes=%d", size), "TCP:"+listener.Addr().String()))
	return time.Since(began).Seconds(), err
}

// moveWorkers stops the workers that gavel up has started beside a farm's coordinators, and starts as many at the far site.
// A drain is not enough: a drained worker still counts as a party, so gavel confirm would find the draw too narrow.
func (f *farms) moveWorkers(ctx context.Context, name string, workers int) error {
	farm := f.path(name)
	for i := 1; i <= workers; i++ {
		worker := fmt.Sprint(name, "-far-", i)
		invited, err := output(command(ctx, f.gavel, "cluster", "invite", "--worker", "--operator", worker, "--farm", farm))
		if err != nil {
			return err
		}
		_, invitation, _ := strings.Cut(invited, "gavel worker join ")
		if _, err := output(f.line.command(ctx, f.gavel, "worker", "join", strings.Fields(invitation)[0], "--dir", f.path(worker), "--name", worker)); err != nil {
			return err
		}
		args := []string{"worker", "--config", f.path(worker + "/worker.json")}
		if name == "priced" {
			args = append(args, "--rate", fmt.Sprintf("0.%03d", 10+i))
		}
		if _, err := f.serve(ctx, worker, " is running", func(life context.Context) *exec.Cmd { return f.line.command(life, f.gavel, args...) }); err != nil {
			return err
		}
	}
	_, err := stopWorkers(farm, workers)
	return err
}

// tunnel returns an address at the far site that leads to a farm over TLS, which Debian 12's Bazel cannot speak.
func (f *farms) tunnel(ctx context.Context, name, farm string) (string, error) {
	return f.serve(ctx, name+"-tunnel", "listening on AF=2 ", func(life context.Context) *exec.Cmd {
		return f.line.command(life, "socat", "-d", "-d", "-b", "262144", "TCP-LISTEN:0,bind=127.0.0.1,fork,nodelay", "OPENSSL:"+farm+",verify=0,nodelay")
	})
}
