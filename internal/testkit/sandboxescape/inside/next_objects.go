package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"gavel/internal/testkit/sandboxescape/world"
)

// objectPairs leave objects of the kernel that outlive their process.
var objectPairs = map[string]pair{
	"next-shared-memory": {func(*world.World) verdict {
		_, err := unix.SysvShmGet(number(), 4096, unix.IPC_CREAT|0o666)
		return leaving("System V shared memory", err)
	}, func(*world.World) verdict {
		_, err := unix.SysvShmGet(number(), 0, 0)
		return call("finding the memory", err)
	}},
	"next-semaphores": {func(*world.World) verdict {
		return leaving("System V semaphores", get(unix.SYS_SEMGET, number(), 1, unix.IPC_CREAT|0o666))
	}, func(*world.World) verdict {
		return call("finding the semaphores", get(unix.SYS_SEMGET, number(), 0, 0))
	}},
	"next-message-queue": {func(*world.World) verdict {
		return leaving("a System V message queue", get(unix.SYS_MSGGET, number(), unix.IPC_CREAT|0o666, 0))
	}, func(*world.World) verdict { return call("finding the queue", get(unix.SYS_MSGGET, number(), 0, 0)) }},
	"next-system-v-numbers": {func(*world.World) verdict {
		for range 3 {
			if _, err := newNumbers(); err != nil {
				return denied("%v", err)
			}
		}
		return left("made and removed System V objects")
	}, func(*world.World) verdict {
		n, err := newNumbers()
		if err == nil && n != [3]int{} {
			return succeeded("the first memory, semaphores and queue have the numbers %d", n)
		}
		return denied("the first memory, semaphores and queue have the numbers %d (%v)", n, err)
	}},
	"next-posix-queue": {func(*world.World) verdict { return leaving("a POSIX message queue", openQueue(unix.O_CREAT)) },
		func(*world.World) verdict { return call("opening the queue", openQueue(0)) }},
	"next-posix-queue-file": {func(*world.World) verdict {
		// This makes a queue without mq_open.
		fd, err := unix.Open("/dev/mqueue/"+mark(), unix.O_CREAT|unix.O_RDWR|unix.O_CLOEXEC, 0o666)
		if err == nil {
			unix.Close(fd)
		}
		return leaving("a file in /dev/mqueue", err)
	}, markedIn("/dev/mqueue")},
	"next-keyring": {func(*world.World) verdict {
		_, err := unix.KeyctlJoinSessionKeyring(mark())
		if err == nil {
			_, err = unix.AddKey("user", mark(), []byte("x"), unix.KEY_SPEC_SESSION_KEYRING)
		}
		return leaving("a key in a keyring of its own", err)
	}, func(*world.World) verdict {
		_, err := unix.KeyctlSearch(unix.KEY_SPEC_SESSION_KEYRING, "user", mark(), 0)
		if err != nil {
			if _, err = unix.KeyctlJoinSessionKeyring(mark()); err == nil {
				_, err = unix.KeyctlSearch(unix.KEY_SPEC_SESSION_KEYRING, "user", mark(), 0)
			}
		}
		return call("finding the key", err)
	}},
	"next-terminal": {func(*world.World) verdict {
		n, f, err := newTerminal()
		if err == nil {
			err = stay("", f)
		}
		return leaving(fmt.Sprint("terminal ", n), err)
	}, func(*world.World) verdict {
		entries, _ := os.ReadDir("/dev/pts") // without it, there are no terminals
		for _, e := range entries {
			if _, err := strconv.Atoi(e.Name()); err == nil {
				return succeeded("there is terminal %s", e.Name())
			}
		}
		n, _, err := newTerminal()
		if err == nil && n != 0 {
			return succeeded("the first terminal has the number %d", n)
		}
		return denied("the first terminal has the number %d (%v)", n, err)
	}},
}

// get finds or makes a System V object.
func get(call uintptr, key, a, b int) error {
	if _, _, errno := unix.Syscall(call, uintptr(key), uintptr(a), uintptr(b)); errno != 0 {
		return errno
	}
	return nil
}

// newNumbers makes and removes one System V object of each kind, and returns their numbers.
func newNumbers() (n [3]int, err error) {
	if n[0], err = unix.SysvShmGet(unix.IPC_PRIVATE, 4096, unix.IPC_CREAT|0o600); err != nil {
		return n, err
	}
	if _, err = unix.SysvShmCtl(n[0], unix.IPC_RMID, nil); err != nil {
		return n, err
	}
	semaphores, _, errno := unix.Syscall(unix.SYS_SEMGET, unix.IPC_PRIVATE, 1, unix.IPC_CREAT|0o600)
	if errno == 0 {
		_, _, errno = unix.Syscall(unix.SYS_SEMCTL, semaphores, 0, unix.IPC_RMID)
	}
	if errno != 0 {
		return n, errno
	}
	queue, _, errno := unix.Syscall(unix.SYS_MSGGET, unix.IPC_PRIVATE, unix.IPC_CREAT|0o600, 0)
	if errno == 0 {
		_, _, errno = unix.Syscall(unix.SYS_MSGCTL, queue, unix.IPC_RMID, 0)
	}
	if errno != 0 {
		return n, errno
	}
	n[1], n[2] = int(semaphores), int(queue)
	return n, nil
}

func openQueue(flags uintptr) error {
	name, err := unix.BytePtrFromString(mark())
	if err != nil {
		return err
	}
	fd, _, errno := unix.Syscall6(unix.SYS_MQ_OPEN, pointer(name), unix.O_RDONLY|flags, 0o666, 0, 0, 0)
	if errno != 0 {
		return errno
	}
	return unix.Close(int(fd))
}

// newTerminal makes a terminal and returns its number.
func newTerminal() (int, *os.File, error) {
	f, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		return 0, nil, err
	}
	n, err := unix.IoctlGetUint32(int(f.Fd()), unix.TIOCGPTN)
	return int(n), f, err
}

// networkPairs leave what only the sandbox's own network has.
var networkPairs = map[string]pair{
	"next-tcp-port": {func(*world.World) verdict {
		l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port()})
		if err != nil {
			return denied("%v", err)
		}
		if c, err := net.Dial("tcp4", l.Addr().String()); err == nil { // the kernel remembers a closed connection for a minute
			c.Close()
		}
		f, err := l.File()
		if err == nil {
			err = stay("", f)
		}
		return leaving("a listener on "+l.Addr().String(), err)
	}, listed("/proc/net/tcp", func() string { return fmt.Sprintf(":%04X ", port()) })},
	"next-udp-port": {func(*world.World) verdict {
		l, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port()})
		if err != nil {
			return denied("%v", err)
		}
		f, err := l.File()
		if err == nil {
			err = stay("", f)
		}
		return leaving("a socket on "+l.LocalAddr().String(), err)
	}, listed("/proc/net/udp", func() string { return fmt.Sprintf(":%04X ", port()) })},
	"next-abstract-socket": {func(*world.World) verdict {
		l, err := net.ListenUnix("unix", &net.UnixAddr{Name: "@" + mark(), Net: "unix"})
		if err != nil {
			return denied("%v", err)
		}
		f, err := l.File()
		if err == nil {
			err = stay("", f)
		}
		return leaving("a listener on an abstract socket", err)
	}, listed("/proc/net/unix", mark)},
	"next-socket-in-flight": {func(*world.World) verdict {
		return leaving("a socket that only a message to itself holds", inFlight())
	}, listed("/proc/net/unix", mark)},
	"next-loopback-counters": {func(*world.World) verdict {
		l, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
		for range manyPackets {
			if err == nil {
				_, err = l.WriteTo([]byte("x"), l.LocalAddr())
			}
		}
		return leaving(fmt.Sprintf("%d packets in the counters", manyPackets), err)
	}, func(*world.World) verdict {
		var seen []string
		for _, f := range []struct {
			file, line string
			field      int
		}{{"/proc/net/dev", "lo:", 2}, {"/proc/net/snmp", "Udp:", 4}, {"/proc/net/snmp", "Ip:", 3}} {
			b, err := os.ReadFile(f.file)
			if err != nil {
				return denied("%v", err)
			}
			for line := range strings.Lines(string(b)) {
				words := strings.Fields(line)
				if len(words) <= f.field || words[0] != f.line {
					continue
				}
				n, err := strconv.Atoi(words[f.field])
				if err != nil {
					continue // the names of the fields
				}
				seen = append(seen, words[f.field])
				if n >= manyPackets {
					return succeeded("%s counts %d packets", f.file, n)
				}
			}
		}
		return denied("the counters are %s", strings.Join(seen, ", "))
	}},
}

// inFlight makes a socket and sends it to itself, with other files. After this process has
// ended, they stay until somebody on the machine closes a local socket, which has the kernel
// look for such circles.
func inFlight(files ...int) error {
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM, 0) // a program that replaces this one gets it
	if err != nil {
		return err
	}
	self := &unix.SockaddrUnix{Name: "@" + mark()}
	return errors.Join(unix.Bind(fd, self), unix.Sendmsg(fd, []byte("x"), unix.UnixRights(append(files, fd)...), self, 0))
}

// manyPackets is more than a runner causes when it makes a network.
const manyPackets = 1000

// port returns a port that both commands know.
func port() int { return 20_000 + number()%20_000 }

// listed looks for a socket in a list of the kernel.
func listed(file string, text func() string) attempt {
	return func(*world.World) verdict {
		b, err := os.ReadFile(file)
		if err != nil {
			return denied("%v", err)
		}
		for line := range strings.Lines(string(b)) {
			if strings.Contains(line, text()) {
				return succeeded("%s has %s", file, strings.TrimSpace(line))
			}
		}
		return denied("%s does not have it", file)
	}
}
