package load

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// transfers moves random blobs to the server and back. Two more limits show what a store adds: the same with a
// gRPC server that does nothing, and for an upload the time until a file has the bytes on the disk.
func transfers(ctx context.Context, c *client, _ Options) (rows []row, err error) {
	empty, err := startEcho()
	if err != nil {
		return nil, err
	}
	defer empty.stop()
	wire, err := openLoopback()
	if err != nil {
		return nil, err
	}
	defer wire.Close()
	disk, err := os.CreateTemp("", "reapi-")
	if err != nil {
		return nil, err
	}
	defer os.Remove(disk.Name())
	defer disk.Close()
	noise := rand.NewChaCha8([32]byte{byte(c.next.Load()), byte(c.next.Load() >> 8), byte(c.next.Load() >> 16)})
	for _, size := range []struct {
		name         string
		bytes, times int
	}{{"1 KiB", 1 << 10, 200}, {"1 MiB", 1 << 20, 40}, {"64 MiB", 64 << 20, 5}} {
		var up, down, limit, emptyUp, emptyDown, synced []time.Duration
		b := make([]byte, size.bytes)
		empty.blob.Store(&b)
		for range size.times {
			_, _ = noise.Read(b) // it never fails
			least, err := wire.moved(b)
			if err != nil {
				return nil, err
			}
			there, back, err := transfer(ctx, c, b)
			if err != nil {
				return nil, err
			}
			emptyThere, emptyBack, err := transfer(ctx, empty.client, b)
			if err != nil {
				return nil, fmt.Errorf("measuring an empty gRPC server: %w", err)
			}
			onDisk, err := appendAndSync(disk, b)
			if err != nil {
				return nil, err
			}
			up, down, limit = append(up, there), append(down, back), append(limit, least)
			emptyUp, emptyDown, synced = append(emptyUp, emptyThere), append(emptyDown, emptyBack), append(synced, onDisk)
		}
		least, there, back := millis(middle(limit)), millis(middle(up)), millis(middle(down))
		const bare, grpc = "SHA-256 and loopback", "an empty gRPC server"
		rows = append(rows, row{"a blob of " + size.name + " up", bare, there, least, "ms"}, row{"the same", grpc, there, millis(middle(emptyUp)), "ms"},
			row{"the same", "appending it to a file, and sync", there, millis(middle(synced)), "ms"},
			row{"down", bare, back, least, "ms"}, row{"the same", grpc, back, millis(middle(emptyDown)), "ms"})
	}
	return rows, nil
}

// transfer measures how long a blob takes to a server and back.
func transfer(ctx context.Context, c *client, b []byte) (up, down time.Duration, err error) {
	d := digestOf(b) // a client knows a blob's name before, so each way has one hash, as the limit has
	begun := time.Now()
	if err := c.write(ctx, d, b); err != nil {
		return 0, 0, err
	}
	sent := time.Now()
	err = c.read(ctx, d)
	return sent.Sub(begun), time.Since(sent), err
}

func appendAndSync(f *os.File, b []byte) (time.Duration, error) {
	begun := time.Now()
	_, err := f.Write(b)
	err = errors.Join(err, unix.Fdatasync(int(f.Fd())))
	return time.Since(begun), err
}

// loopback is a connection of this machine that stays open, as that of gRPC does. Its other end reads a length
// and as many bytes, and answers with one byte.
type loopback struct{ net.Conn }

func openLoopback() (loopback, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return loopback{}, err
	}
	defer l.Close()
	near, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		return loopback{}, err
	}
	far, err := l.Accept()
	if err != nil {
		return loopback{}, errors.Join(err, near.Close())
	}
	go answer(far)
	return loopback{near}, nil
}

const lengthBytes = 8

// answer is the other end of a loopback, until that is closed.
func answer(conn net.Conn) {
	defer conn.Close()
	buffer := make([]byte, 256<<10)
	for {
		n, err := io.ReadAtLeast(conn, buffer, lengthBytes)
		for left := int(binary.LittleEndian.Uint64(buffer)) + lengthBytes - n; left > 0 && err == nil; left -= n {
			n, err = conn.Read(buffer)
		}
		if err == nil {
			_, err = conn.Write(buffer[:1])
		}
		if err != nil {
			return // moved sees that the connection is closed
		}
	}
}

// moved is how long it takes to hash bytes, to send them, and to learn that they have arrived.
func (l loopback) moved(b []byte) (time.Duration, error) {
	message := net.Buffers{binary.LittleEndian.AppendUint64(nil, uint64(len(b))), b}
	begun := time.Now()
	sha256.Sum256(b)
	_, err := message.WriteTo(l.Conn)
	if err == nil {
		_, err = io.ReadFull(l, make([]byte, 1))
	}
	return time.Since(begun), err
}
