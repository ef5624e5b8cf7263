package pid1

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"gavel/sandbox/faketime"
)

// Order is the worker's instruction to PID 1: the command to start, and its environment.
type Order struct {
	Dir  string   // absolute working directory
	Argv []string // has at least the command's name
	Env  []string // the command's whole environment, as "K=V"
	// Umask is the command's umask, at most 0o777.
	Umask uint32
	// CPUs are the numbers of the CPUs that the command may use. None means all.
	CPUs []uint32
	// FixedAddresses turns address space randomisation off.
	FixedAddresses bool
	// Clock gives the command a simulated time of day, which Time configures.
	Clock bool
	Time  faketime.Setting
	// Apart keeps the command's stdout and stderr separate; see Frames.
	Apart bool
	// OneUser answers the command's system calls as if no other user or group existed.
	OneUser bool
}

// Terminate is the message that the worker sends on standard input, after the Order, when the command reaches its time
// limit. PID 1 then sends SIGTERM to all processes, and waits for all of them.
const Terminate = 'T'

// maxOrderBytes is the most bytes that an Order may take: twice what the kernel usually
// accepts as arguments and environment.
const maxOrderBytes = 4 << 20

// maxCPUs is the largest number of CPUs that any kernel can be configured for.
const maxCPUs = 8192

// ErrOrder is wrapped by errors of ReadOrder about the content of the order.
var ErrOrder = errors.New("malformed request to the container's first process")

// AppendOrder appends o's encoding to b. The fields are, in order: the length of the rest; Dir; Argv; Env; Umask; CPUs;
// FixedAddresses, Clock and Apart as 0 or 1; and the start and step of Time, each as a high and a low half. Lengths and
// numbers take 4 bytes, big-endian. Strings and lists are preceded by their length.
//
// A final 1 is appended only if OneUser is set, so that the init program of an earlier release can read all other
// orders.
func AppendOrder(b []byte, o Order) []byte {
	start := len(b)
	b = appendString(append(b, 0, 0, 0, 0), o.Dir)
	for _, list := range [][]string{o.Argv, o.Env} {
		b = binary.BigEndian.AppendUint32(b, uint32(len(list)))
		for _, s := range list {
			b = appendString(b, s)
		}
	}
	b = binary.BigEndian.AppendUint32(b, o.Umask)
	b = binary.BigEndian.AppendUint32(b, uint32(len(o.CPUs)))
	for _, cpu := range o.CPUs {
		b = binary.BigEndian.AppendUint32(b, cpu)
	}
	for _, set := range []bool{o.FixedAddresses, o.Clock, o.Apart} {
		var n uint32
		if set {
			n = 1
		}
		b = binary.BigEndian.AppendUint32(b, n)
	}
	for _, n := range []int64{o.Time.StartSeconds, o.Time.StepSeconds} {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	if o.OneUser {
		b = binary.BigEndian.AppendUint32(b, 1)
	}
	binary.BigEndian.PutUint32(b[start:], uint32(len(b)-start-4))
	return b
}

func appendString(b []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint32(b, uint32(len(s))), s...)
}

// ReadOrder reads one Order from r, and nothing after it.
func ReadOrder(r io.Reader) (Order, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return Order{}, fmt.Errorf("reading the length of the worker's request: %w", err)
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > maxOrderBytes {
		return Order{}, fmt.Errorf("%w: the request has %d bytes, but the limit is %d", ErrOrder, n, maxOrderBytes)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(r, body); err != nil {
		return Order{}, fmt.Errorf("reading the worker's request: %w", err)
	}
	d := decoder{rest: body}
	o := Order{Dir: d.text(), Argv: d.list(), Env: d.list(), Umask: uint32(d.number()), CPUs: d.numbers()}
	fixed, clocked, apart := d.number(), d.number(), d.number()
	o.FixedAddresses, o.Clock, o.Apart = fixed == 1, clocked == 1, apart == 1
	o.Time = faketime.Setting{StartSeconds: d.long(), StepSeconds: d.long()}
	d.rest, o.OneUser = bytes.CutPrefix(d.rest, []byte{0, 0, 0, 1})
	if d.bad || len(d.rest) != 0 || len(o.Argv) == 0 {
		return Order{}, fmt.Errorf("%w: the length fields are inconsistent, or the command is missing", ErrOrder)
	}
	if o.Umask > 0o777 || max(fixed, clocked, apart) > 1 {
		return Order{}, fmt.Errorf("%w: the umask is %o (want at most 777), and the flags for fixed addresses, clock and separate streams are %d, %d and %d (want 0 or 1)", ErrOrder, o.Umask, fixed, clocked, apart)
	}
	for _, cpu := range o.CPUs {
		if cpu >= maxCPUs {
			return Order{}, fmt.Errorf("%w: CPU number %d is too high; the maximum is %d", ErrOrder, cpu, maxCPUs-1)
		}
	}
	return o, nil
}

// decoder decodes values from the front of rest. It sets bad at the first value that is malformed.
type decoder struct {
	rest []byte
	bad  bool
}

func (d *decoder) long() int64 { return int64(d.number())<<32 | int64(d.number()) }

func (d *decoder) number() int {
	if len(d.rest) < 4 {
		d.bad = true
		return 0
	}
	n := binary.BigEndian.Uint32(d.rest)
	d.rest = d.rest[4:]
	return int(n)
}

func (d *decoder) text() string {
	n := d.number()
	if n > len(d.rest) {
		d.bad = true
		return ""
	}
	s := string(d.rest[:n])
	d.rest = d.rest[n:]
	return s
}

func (d *decoder) list() []string {
	n := d.number()
	if n > len(d.rest)/4 { // each string takes at least the 4 bytes of its length
		d.bad = true
		return nil
	}
	list := make([]string, 0, n)
	for range n {
		list = append(list, d.text())
	}
	return list
}

func (d *decoder) numbers() []uint32 {
	n := d.number()
	if n > len(d.rest)/4 {
		d.bad = true
		return nil
	}
	var list []uint32
	for range n {
		list = append(list, uint32(d.number()))
	}
	return list
}
