package operating

import (
	"bytes"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"golang.org/x/net/http2/hpack"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/machineneeds"
)

const (
	// elsewhere is an address of this machine that counts as one of another machine.
	elsewhere = "10.99.0.1"
	// insideVariable is set in the process that has this address.
	insideVariable = "GAVEL_TEST_ELSEWHERE"
)

// recorder passes connections on to a farm and keeps what both sides say.
type recorder struct {
	address string
	mu      sync.Mutex
	said    bytes.Buffer // guarded by mu
}

// Write implements io.Writer.
func (r *recorder) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.said.Write(p)
}

func record(t *testing.T, host, to string) *recorder {
	t.Helper()
	l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	r := &recorder{address: l.Addr().String()}
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", to)
			if err != nil {
				client.Close()
				continue
			}
			pass := func(from, to net.Conn) {
				_, _ = io.Copy(io.MultiWriter(to, r), from) // ends when either side hangs up
				from.Close()
				to.Close()
			}
			go pass(client, server)
			go pass(server, client)
		}
	}()
	return r
}

// readable lists what somebody on the way can read of a build.
func (r *recorder) readable() (found []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for what, texts := range map[string][][]byte{
		"command": {[]byte("told-on-the-way")},
		"blob":    {[]byte("kept-in-a-file")},
		"token":   {[]byte("gavel-token"), hpack.AppendHuffmanString(nil, "gavel-token")},
	} {
		for _, text := range texts {
			if bytes.Contains(r.said.Bytes(), text) {
				found = append(found, what)
				break
			}
		}
	}
	return found
}

// Between machines nobody on the way reads a command, a blob or a token. The farm runs in a network
// of its own, at an address that is not a loopback address. The same recorder reads all three from a
// client on the farm's own machine, which speaks plain text.
func TestNobodyOnTheWayReads(t *testing.T) {
	machineneeds.Root(t)
	machineneeds.Programs(t, "ip")
	if os.Getenv(insideVariable) == "" {
		c := exec.Command("unshare", "--net", "sh", "-ec", `ip link set lo up; ip address add "$1/24" dev lo; shift; exec "$@"`,
			"sh", elsewhere, os.Args[0], "-test.run", "^"+t.Name()+"$", "-test.v")
		c.Env = append(os.Environ(), insideVariable+"=1")
		if out, err := c.CombinedOutput(); err != nil || !bytes.Contains(out, []byte("--- PASS")) {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}
	f := farmtest.New(t, "--coordinators", "3", "--workers", "3", "--private", "--listen", elsewhere+":7300")
	code, key, stderr := farmtest.Call(t.Context(), "keys", "export", filepath.Join(f.Dir, "keys", "requester"), "--farm", f.Dir)
	if code != client.ExitDone {
		t.Fatalf("gavel keys export: %s", stderr)
	}
	for host, reads := range map[string]int{elsewhere: 0, "127.0.0.1": 3} {
		r := record(t, host, elsewhere+":7300")
		script := "mkdir out; cp data out/; : told-on-the-way " + host
		f.SubmitFiles(script, map[string]string{"data": "kept-in-a-file " + host}, "--farm", r.address, "--key", strings.TrimSpace(key)).Report(client.ExitDone)
		if found := r.readable(); len(found) != reads || r.said.Len() < 1000 {
			t.Errorf("a client at %s: of %d bytes %q can be read, want %d kinds", host, r.said.Len(), found, reads)
		}
	}
}
