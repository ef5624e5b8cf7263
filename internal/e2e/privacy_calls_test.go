package e2e

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"syscall"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/testkit/farmtest"
)

func (m *machine) ownerKey() string    { return m.farm.File().Requester.Key }
func (m *machine) customerKey() string { return m.customer.home + "/key" }

// connect returns the client of a key's account.
func (m *machine) connect(key string) *api.Client {
	if m.clients[key] == nil {
		m.clients[key] = m.farm.Inquirer(key, 0).Farm.Client.(*api.Client)
	}
	return m.clients[key]
}

// call returns the encoded answers of a method, or none if the server refuses the caller or hides the thing. Any other
// error fails the test.
func (m *machine) call(conn grpc.ClientConnInterface, method string, request proto.Message) (answers [][]byte) {
	ctx, cancel := context.WithTimeout(m.t.Context(), farmtest.FarmTimeout)
	defer cancel()
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method)
	if err == nil {
		_ = errors.Join(stream.SendMsg(request), stream.CloseSend()) // the answer has the error
	}
	for err == nil {
		var answer emptypb.Empty // it keeps the fields that it does not know
		if err = stream.RecvMsg(&answer); err == nil {
			answers = append(answers, answer.ProtoReflect().GetUnknown())
		}
	}
	if err != io.EOF && !slices.Contains([]codes.Code{codes.Unauthenticated, codes.PermissionDenied, codes.NotFound}, status.Code(err)) {
		m.t.Fatalf("cannot search %s of %.200v: %v", method, request, err)
	}
	return answers
}

func (m *machine) allBuilds() []*gavelv1.Build {
	return must(m.connect(m.ownerKey()).Farm().ListBuilds(m.t.Context(), &gavelv1.ListBuildsRequest{Limit: 100}))(m.t).Builds
}

func (m *machine) buildsOf(key string) []*gavelv1.Build {
	id := must(m.connect(key).Account(m.t.Context()))(m.t)
	return slices.DeleteFunc(m.allBuilds(), func(b *gavelv1.Build) bool { return [32]byte(b.Requester) != id })
}

// fetch returns a blob, or nil if the caller does not get it.
func (m *machine) fetch(conn grpc.ClientConnInterface, d cas.Digest) (content []byte) {
	for _, answer := range m.call(conn, "/google.bytestream.ByteStream/Read", &bspb.ReadRequest{ResourceName: cas.Resource{Digest: d}.String()}) {
		var chunk bspb.ReadResponse
		check(m.t, proto.Unmarshal(answer, &chunk))
		content = append(content, chunk.Data...)
	}
	return content
}

// ownersBlobs returns the digests of the owner's actions and commands, and of the workers' inputs. The readers get this
// list, because a digest is no credential.
func (m *machine) ownersBlobs() []cas.Digest {
	digests := slices.Collect(maps.Keys(m.workersBlobs()))
	for _, b := range m.buildsOf(m.ownerKey()) {
		d := cas.OfSum([32]byte(b.ActionDigest), int64(b.ActionBytes))
		var action repb.Action
		check(m.t, proto.Unmarshal(m.fetch(m.connect(m.ownerKey()).CASConn(), d), &action))
		digests = append(digests, d, must(cas.FromProto(action.CommandDigest))(m.t))
	}
	return digests
}

func (m *machine) readBlobs(v *view, place string, conn grpc.ClientConnInterface, digests []cas.Digest) {
	for _, d := range digests {
		if content := m.fetch(conn, d); content != nil {
			v.read("the blob "+d.String()+" from "+place, content)
		}
	}
}

// readAnswers searches what a coordinator tells about the farm's builds, and about the steps behind their outputs.
func (m *machine) readAnswers(v *view, conn grpc.ClientConnInterface) {
	ask := func(method string, request proto.Message) {
		for _, answer := range m.call(conn, method, request) {
			v.read("the answer of "+method, answer)
		}
	}
	ask(gavelv1.Farm_ListBuilds_FullMethodName, &gavelv1.ListBuildsRequest{Limit: 100})
	ask(gavelv1.Builds_Recent_FullMethodName, &gavelv1.RecentRequest{})
	ask(gavelv1.Farm_Images_FullMethodName, &gavelv1.ImagesRequest{})
	for _, b := range m.allBuilds() {
		ask(gavelv1.Farm_GetBuild_FullMethodName, &gavelv1.GetBuildRequest{Build: b.Id})
		ask(gavelv1.Farm_Attestations_FullMethodName, &gavelv1.GetBuildRequest{Build: b.Id})
	}
	files := &gavelv1.ProducersRequest{}
	for _, sum := range m.outputs() {
		files.Files = append(files.Files, sum[:])
	}
	ask(gavelv1.Lineage_Producers_FullMethodName, files)
	producers := must(m.connect(m.ownerKey()).Producers(m.t.Context(), files))(m.t).Producers
	if len(producers) < len(files.Files) {
		m.t.Fatalf("%d outputs have only %d producers", len(files.Files), len(producers))
	}
	for _, p := range producers {
		ask(gavelv1.Lineage_Evidence_FullMethodName, &gavelv1.EvidenceRequest{Of: []*gavelv1.Producer{p}})
	}
}

// readAsAccount searches what the customer gets with her key.
func (m *machine) readAsAccount(v *view) {
	conn := m.connect(m.customerKey()).CASConn()
	m.readBlobs(v, "the coordinator", conn, m.ownersBlobs())
	m.readAnswers(v, conn)
	for _, b := range m.buildsOf(m.ownerKey()) {
		if m.call(conn, gavelv1.Farm_ReadLog_FullMethodName, &gavelv1.ReadLogRequest{Build: b.Id, Team: true}) != nil {
			id := hex.EncodeToString(b.Id)
			v.read("the log of "+id[:8], []byte(m.customer.gavel("gavel logs "+id))) // it decrypts the log
		}
	}
}

// dialAsStranger opens a connection that the kernel counts as the stranger's.
func (m *machine) dialAsStranger(_ context.Context, address string) (conn net.Conn, err error) {
	err = m.stranger.as(func() (err error) {
		conn, err = net.Dial("tcp4", address)
		return err
	})
	return conn, err
}

// readPorts searches what the stranger gets without a key from the coordinator, and from the owner's proxy.
func (m *machine) readPorts(v *view) {
	dial := func(address string, with credentials.TransportCredentials) *grpc.ClientConn {
		return must(grpc.NewClient("passthrough:///"+address, grpc.WithContextDialer(m.dialAsStranger), grpc.WithTransportCredentials(with)))(m.t)
	}
	digests := m.ownersBlobs()
	for _, with := range []credentials.TransportCredentials{insecure.NewCredentials(), credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})} {
		conn := dial(m.farm.File().Endpoints[0], with)
		defer conn.Close()
		m.readBlobs(v, "the coordinator", conn, digests)
		m.readAnswers(v, conn)
	}

	proxy := m.owner.command("umask 022; exec gavel proxy --listen 127.0.0.1:0 " + m.proxyFlags)
	var said farmtest.SyncBuffer
	proxy.Stderr = &said
	out := must(proxy.StdoutPipe())(m.t)
	check(m.t, proxy.Start())
	defer func() { check(m.t, errors.Join(proxy.Process.Signal(syscall.SIGTERM), proxy.Wait())) }()
	line, err := bufio.NewReader(out).ReadString('\n')
	address, ok := strings.CutPrefix(strings.TrimSpace(line), "ready ")
	if !ok {
		m.t.Fatalf("gavel proxy prints %q (%v): %s", line, err, &said)
	}
	conn := dial(address, insecure.NewCredentials())
	defer conn.Close()
	m.readBlobs(v, "the owner's proxy", conn, digests)
}
