package operating

import (
	"context"
	"crypto/tls"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"gavel/api/client"
	"gavel/api/farmtls"
	"gavel/cas"
	"gavel/coordinator/webui"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/logins"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/machineneeds"
	"gavel/internal/testkit/ports"
)

// otherUID is a user of the machine who has no key.
const otherUID = 4711

// A second user of the machine tries every socket on which gavel up, its nodes, gavel proxy and gavel bazel listen. She
// gets what docs/spec/ACCESS.md lists under "Without a key", and no more. A new socket fails this test.
func TestAnotherUserOfTheMachineGetsOnlyWhatIsPublic(t *testing.T) {
	machineneeds.Root(t)
	machineneeds.Programs(t, "ss")
	for on, flags := range map[kind][]string{private: {"--private", "--workers", "3"}, priced: {"--workers", "6"}} {
		t.Run(string(on), func(t *testing.T) {
			t.Parallel()
			const maxNodes = 7
			metrics := ports.Free(t, maxNodes)
			f := farmtest.New(t, append(flags, "--coordinators", "1", "--metrics-listen", metrics)...)
			n := newNeighbour(t, f, on)

			var settings newfarm.Settings
			farmtest.ReadJSON(t, filepath.Join(f.Dir, "up.json"), &settings)
			tries := map[string]func(address string){
				newfarm.Address(settings.Host, settings.GRPCPorts[0]): n.tryFarm,
				newfarm.Address(settings.Host, settings.RaftPorts[0]): n.tryRaft,
				newfarm.Address(settings.Host, settings.LogPorts[0]):  n.tryPages,
			}
			pids := []int{f.Up.Process.Pid}
			_, port, _ := net.SplitHostPort(metrics)
			first, err := strconv.Atoi(port)
			n.check(err)
			for i, node := range f.File().Nodes {
				pids = append(pids, node.PID)
				tries[newfarm.Address(settings.Host, first+i)] = n.tryMetrics
			}
			for _, args := range [][]string{{"proxy", "--farm", f.Dir, "--listen", "127.0.0.1:0"}, {"bazel", "--farm", f.Dir, "build", "//..."}} {
				pid, address := startListener(t, args...)
				pids = append(pids, pid)
				tries[address] = n.tryProxy
			}

			found, known := listeningSockets(t, pids...), slices.Sorted(maps.Keys(tries))
			if !slices.Equal(found, known) {
				t.Fatalf("gavel listens on %q, and this test knows %q", found, known)
			}
			for address, try := range tries {
				try(address)
			}
		})
	}
}

// startListener starts a command of gavel, and waits until it listens. Its Bazel waits until the test ends.
func startListener(t *testing.T, args ...string) (pid int, address string) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "bazel"), []byte("#!/bin/sh\nexec sleep 3600\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	c := farmtest.Play(t.Context(), args...)
	var said farmtest.SyncBuffer
	c.Dir = dir
	c.Env = append(c.Env, "TMPDIR="+dir, "PATH="+dir+":"+os.Getenv("PATH"))
	c.Stderr = &said
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	c.Cancel = func() error { return syscall.Kill(-c.Process.Pid, syscall.SIGKILL) }
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Wait() }) // it is killed when the test ends
	farmtest.Eventually(t, func() bool { return len(listeningSockets(t, c.Process.Pid)) > 0 }, "gavel %s does not listen: %s", args[0], &said)
	return c.Process.Pid, listeningSockets(t, c.Process.Pid)[0]
}

// listeningSockets returns the sorted addresses of the TCP, UDP and Unix sockets on which the processes listen.
func listeningSockets(t *testing.T, pids ...int) (addresses []string) {
	table, err := exec.CommandContext(t.Context(), "ss", "--no-header", "--listening", "--numeric", "--processes", "--tcp", "--udp", "--unix").Output()
	if err != nil {
		t.Fatalf("listing sockets: %v", err)
	}
	const localAddress = 4
	for line := range strings.Lines(string(table)) {
		if slices.ContainsFunc(pids, func(pid int) bool { return strings.Contains(line, fmt.Sprintf(",pid=%d,", pid)) }) {
			addresses = append(addresses, strings.Fields(line)[localAddress])
		}
	}
	slices.Sort(addresses)
	return addresses
}

// neighbour is the second user. She knows the id of the owner's build, and the digest of its output.
type neighbour struct {
	*callers
	on kind
}

func newNeighbour(t *testing.T, f *farmtest.Farm, on kind) *neighbour {
	c := &callers{t: t, farm: f, blob: cas.Of([]byte("made\n"))}
	c.report = f.Submit("echo said; echo made >out").Report(client.ExitDone)
	_, err := hex.Decode(c.build[:], []byte(c.report.Build))
	c.check(err)
	key, err := logins.LoadKey(t.Context(), c.keyFile("requester")) // requests name it, and nothing is signed with it
	c.check(err)
	c.keys = map[string]*logins.Key{"none": key, "owner": key, "called": key}
	return &neighbour{c, on}
}

// methodsServed calls every gRPC method as the user uid, and returns those that do not refuse her.
func (n *neighbour) methodsServed(address string, uid int) (names []string) {
	var err error
	n.conn, err = grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(farmtest.DialAs(uid)))
	n.check(err)
	defer n.conn.Close()
	for _, m := range methods() {
		if a := n.call("none", m, n.request(m)); a.served && !a.absent {
			names = append(names, nameOf(m))
		}
	}
	return names
}

// wantOwnerServed checks that the refusals at an address depend on the user.
func (n *neighbour) wantOwnerServed(address string) {
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	n.check(err)
	defer conn.Close()
	if _, err := repb.NewContentAddressableStorageClient(conn).BatchUpdateBlobs(n.t.Context(), upload([]byte("mine"))); status.Code(err) != codes.OK {
		n.t.Errorf("%s refuses its owner: %v", address, err)
	}
}

func (n *neighbour) tryFarm(address string) {
	want := []string{"Capabilities.GetCapabilities", "Farm.Info", "Health.Check", "Health.List", "Health.Watch", "History.Rosters"}
	if got := n.methodsServed(address, otherUID); !slices.Equal(got, want) {
		n.t.Errorf("the coordinator serves her %q, want %q", got, want)
	}
	if n.on == private {
		n.wantOwnerServed(address)
	}
}

func (n *neighbour) tryProxy(address string) {
	if got := n.methodsServed(address, otherUID); len(got) > 0 {
		n.t.Errorf("the proxy at %s serves her %q", address, got)
	}
	n.wantOwnerServed(address)
}

// tryRaft sends a request to append entries, in plain text and in TLS without a certificate. Its term is 0, so it could
// change nothing, but Raft would answer it.
func (n *neighbour) tryRaft(address string) {
	for _, encrypted := range []bool{false, true} {
		conn, err := farmtest.DialAs(otherUID)(n.t.Context(), address)
		n.check(err)
		if encrypted {
			conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{string(farmtls.Raft)}})
		}
		n.check(conn.SetDeadline(time.Now().Add(farmtest.FarmTimeout)))
		_, _ = io.WriteString(conn, "\x00\x82\xafProtocolVersion\x03\xa4Term\x00") // the coordinator may have hung up
		if read, _ := conn.Read(make([]byte, 1)); read > 0 {
			n.t.Errorf("Raft answers her; with TLS: %t", encrypted)
		}
		_ = conn.Close() // the coordinator has closed it
	}
}

// wantStatus requests a path as the user uid.
func (n *neighbour) wantStatus(uid int, address, path string, want int) (body string) {
	dial := func(ctx context.Context, _, to string) (net.Conn, error) { return farmtest.DialAs(uid)(ctx, to) }
	browser := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	got, err := browser.Get("http://" + address + path)
	n.check(err)
	defer got.Body.Close()
	raw, err := io.ReadAll(got.Body)
	n.check(err)
	if got.StatusCode != want {
		n.t.Errorf("user %d asks %s for %s, and gets %s, want %d", uid, address, path, got.Status, want)
	}
	return string(raw)
}

func (n *neighbour) tryMetrics(address string) {
	for path, want := range map[string]int{
		"/metrics": http.StatusOK, "/healthz": http.StatusOK, "/debug/pprof/cmdline": http.StatusForbidden, "/debug/pprof/heap": http.StatusForbidden,
	} {
		n.wantStatus(otherUID, address, path, want)
	}
	n.wantStatus(os.Geteuid(), address, "/debug/pprof/cmdline", http.StatusOK)
}

// logEntries matches the files of a log that show its entries.
var logEntries = regexp.MustCompile(`^(tile/entries|epoch|transcript|manifest|vsa)/`)

// tryPages asks for every route of the pages, and for every file that an audit reads.
func (n *neighbour) tryPages(address string) {
	n.pages = "http://" + address
	for _, route := range webui.Routes() {
		who, _ := wanted(n.on, route)
		if route != "POST /login" && n.visit("none", route).served != slices.Contains(who, "none") { // she gets no link to log in with
			n.t.Errorf("%s treats her otherwise than a caller from another machine", route)
		}
	}

	entries := map[kind]int{private: http.StatusUnauthorized, priced: http.StatusOK}[n.on]
	copied := filepath.Join(n.t.TempDir(), "copy")
	n.farm.Cli(client.ExitDone, "audit", "export", "-o", copied)
	tried := map[bool]int{}
	n.check(filepath.WalkDir(copied, func(file string, entry os.DirEntry, err error) error {
		path := strings.TrimPrefix(file, copied+"/")
		if err != nil || entry.IsDir() || path == "SHA256SUMS" { // the export adds that file
			return err
		}
		want := http.StatusOK
		if logEntries.MatchString(path) {
			want = entries
		}
		n.wantStatus(otherUID, address, "/"+path, want)
		tried[logEntries.MatchString(path)]++
		return nil
	}))
	if tried[true] == 0 || tried[false] == 0 {
		n.t.Errorf("the log has %d files with entries, and %d others", tried[true], tried[false])
	}
	n.wantStatus(otherUID, address, "/several?path=tile/entries/000.p/1", entries)

	if n.on == private {
		code, _, said := farmtest.Call(n.t.Context(), "audit", "export", "-o", filepath.Join(n.t.TempDir(), "hers"), "--url", n.pages)
		if code != client.ExitUsage || !strings.Contains(said, "only to its members") {
			n.t.Errorf("her export of the log ends with %d: %s", code, said)
		}
	}
}
