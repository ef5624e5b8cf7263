package operating

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"gavel/api"
	"gavel/api/client"
	"gavel/api/farmtls"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/coordinator"
	"gavel/internal/logins"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/issuertest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// callers are the identities of docs/spec/ACCESS.md on a farm where "owner" has a build and a blob.
type callers struct {
	t                          *testing.T
	farm                       *farmtest.Farm
	conn                       *grpc.ClientConn
	keys                       map[string]*logins.Key // by identity
	cluster, build, assignment build.ID
	blob                       cas.Digest

	report  *client.Report    // of the build
	token   string            // for Bazel, of "dropped"
	pages   string            // the address of the called coordinator's pages
	cookies map[string]string // by identity; empty if it cannot log in
	logins  []string          // cookies that "dropped" got as a member; each table uses up one
}

func (c *callers) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// newCallers starts a farm with these flags of gavel up.
func newCallers(t *testing.T, flags ...string) *callers {
	f := farmtest.New(t, append(flags, "--coordinators", "3")...)
	c := &callers{t: t, farm: f, keys: map[string]*logins.Key{}}
	isPrivate := slices.Contains(flags, "--private")
	c.makeAccounts(isPrivate)
	r := f.Submit("echo said; echo made >out").Report(client.ExitDone)
	c.report = r
	for identity, name := range map[string]string{
		"none": "requester", "expired": "requester", "foreign": "requester", "forged": "requester", "owner": "requester",
		"revoked": "revoked", "stranger": "stranger", "opened": "opened", "outsider": "outsider",
		"dropped": "dropped", "token": "dropped", "login": "dropped", "job": "job",
		"other": "other", "worker": r.Validators[0].Worker, "builder": r.Winner,
		"called": "coordinator-1", "coordinator": "coordinator-2", "admin": "admin",
	} {
		key, err := logins.LoadKey(t.Context(), c.keyFile(name))
		c.check(err)
		c.keys[identity] = key
	}
	c.serveEverything(f)
	g, err := coordinator.LoadGenesis(filepath.Join(f.Dir, "genesis.bin"))
	c.check(err)
	_, err = hex.Decode(c.build[:], []byte(r.Build))
	c.check(err)
	c.cluster, c.assignment = g.Digest(), build.LeaseID(c.build, c.keys["builder"].ID, 0)
	c.conn, err = grpc.NewClient(f.File().Endpoints[0], grpc.WithTransportCredentials(insecure.NewCredentials()))
	c.check(err)
	t.Cleanup(func() { c.conn.Close() })
	dir, err := proto.Marshal(&repb.Directory{Files: []*repb.FileNode{{Name: "private", Digest: cas.Empty.Proto()}}})
	c.check(err)
	c.blob = cas.Of(dir)
	_, err = repb.NewContentAddressableStorageClient(c.conn).BatchUpdateBlobs(c.as("owner", api.AudienceFarm), upload(dir), grpc.WaitForReady(true))
	c.check(err)
	c.drop(isPrivate)
	return c
}

func (c *callers) keyFile(name string) string { return filepath.Join(c.farm.Dir, "keys", name) }

// makeAccounts makes the keys and accounts that gavel up has not made. "dropped" is still a member afterwards, and in the owner's team.
func (c *callers) makeAccounts(isPrivate bool) {
	f := c.farm
	f.Colleagues("staff", "other", "revoked")
	f.Colleagues("leavers", "dropped", "stays")
	f.Cli(client.ExitDone, "keys", "revoke", "revoked", "--reason", "lost")
	for _, name := range []string{"stranger", "opened", "outsider"} {
		if code, _, stderr := farmtest.Call(c.t.Context(), "keys", "new", c.keyFile(name)); code != client.ExitDone {
			c.t.Fatal(stderr)
		}
		if name != "stranger" {
			f.Cli(client.ExitDone, "account", "open", name, "--key", c.keyFile(name))
		}
	}
	f.Cli(client.ExitDone, "account", "admit", "outsiders", c.keyFile("outsider")+".pub", "--outside")

	newToken := []string{"keys", "token", "--key", c.keyFile("dropped")}
	if !isPrivate {
		f.Cli(client.ExitDone, "account", "mint", "dropped", "1000")
		newToken = append(newToken, "--total", "100")
	}
	c.token = strings.TrimSpace(f.Cli(client.ExitDone, newToken...))
	issuer := issuertest.New(c.t)
	env := append(accept(f, issuer, "github", "--payer", "dropped"), issuer.Runner("push", "refs/heads/main")...)
	says(c.t, client.ExitDone, "", env, "ci", "login", c.keyFile("job"))
	f.Cli(client.ExitDone, "team", "set", "web", "requester", "dropped", "--ci", "github")
}

// drop logs "dropped" in to the pages, and then takes it off its operator's list.
func (c *callers) drop(isPrivate bool) {
	info, err := gavelv1.NewFarmClient(c.conn).Info(c.t.Context(), &gavelv1.InfoRequest{})
	c.check(err)
	c.pages = farmtls.Pages(info.LogUrl)
	c.logins = []string{c.logIn("dropped"), c.logIn("dropped")}
	if slices.Contains(c.logins, "") {
		c.t.Fatal("a member cannot log in to the pages")
	}
	c.cookies = map[string]string{"login": c.logins[0]}
	if a := c.visit("login", "GET /build/{id}/log"); a.served != isPrivate { // teams share only in private pools
		c.t.Fatalf("a member of the owner's team asks for the log, and gets %s", a.text)
	}
	c.farm.Cli(client.ExitDone, "account", "admit", "leavers", "--drop", "dropped")
}

// catchUp returns when the called coordinator has applied all that the test has changed. Tokens.List waits for that.
func (c *callers) catchUp() {
	_, err := gavelv1.NewTokensClient(c.conn).List(c.as("admin", api.AudienceFarm), &gavelv1.ListTokensRequest{})
	c.check(err)
}

// serveEverything starts the coordinators again with the methods that gavel up leaves off. They have no account for
// programs of their own machine, so they treat the test as a caller from another machine.
func (c *callers) serveEverything(f *farmtest.Farm) {
	f.Stop()
	for _, name := range []string{"coordinator-1", "coordinator-2", "coordinator-3"} {
		path, config := filepath.Join(f.Dir, name, name+".json"), map[string]any{}
		farmtest.ReadJSON(c.t, path, &config)
		config["mirror"], config["local_early"] = true, true
		delete(config, "local_key")
		delete(config, "local_log_key")
		raw, err := json.Marshal(config)
		c.check(errors.Join(err, os.WriteFile(path, raw, 0o600)))
		node := farmtest.Play(c.t.Context(), "coordinator", "--config", path)
		c.check(node.Start())
		c.t.Cleanup(func() { _ = node.Wait() }) // it is killed when the test ends
	}
	// A majority is not enough: a coordinator that still catches up refuses every caller.
	for _, address := range f.File().Endpoints {
		farmtest.Eventually(c.t, func() bool { return c.serves(address) }, "%s does not serve", address)
	}
}

// serves reports whether the coordinator at an address is ready.
func (c *callers) serves(address string) bool {
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	c.check(err)
	defer conn.Close()
	answer, _ := grpc_health_v1.NewHealthClient(conn).Check(c.t.Context(), &grpc_health_v1.HealthCheckRequest{}) // it may not listen yet
	return answer.GetStatus() == grpc_health_v1.HealthCheckResponse_SERVING
}

func upload(b []byte) *repb.BatchUpdateBlobsRequest {
	return &repb.BatchUpdateBlobsRequest{Requests: []*repb.BatchUpdateBlobsRequest_Request{{Digest: cas.Of(b).Proto(), Data: b}}}
}

// as returns a context with an identity's token.
func (c *callers) as(identity, audience string) context.Context {
	key := c.keys[identity]
	t := api.Token{Cluster: c.cluster, Account: key.ID, Key: key.PublicPKIX(), Audience: audience, ExpiresWallMillis: time.Now().Add(time.Minute).UnixMilli()}
	switch identity {
	case "none":
		return c.t.Context()
	case "token":
		return metadata.AppendToOutgoingContext(c.t.Context(), "authorization", "Bearer "+c.token)
	case "login":
		return metadata.AppendToOutgoingContext(c.t.Context(), "cookie", c.cookies["login"])
	case "expired":
		t.ExpiresWallMillis -= time.Hour.Milliseconds()
	case "foreign":
		t.Cluster[0] ^= 1
	case "forged":
		key = c.keys["stranger"]
	}
	sum := wire.NewHasher("token").Fixed(t.Cluster).Fixed(t.Account).Var(t.Key).I64(t.ExpiresWallMillis).Text(t.Audience).Sum()
	var err error
	t.Signature, err = key.Sign(sum[:])
	c.check(err)
	return metadata.AppendToOutgoingContext(c.t.Context(), "gavel-token", base64.RawURLEncoding.EncodeToString(wire.Encode(&t)))
}

func (c *callers) message(d protoreflect.MessageDescriptor) protoreflect.Message {
	kind, err := protoregistry.GlobalTypes.FindMessageByName(d.FullName())
	c.check(err)
	return kind.New()
}

// request returns a request about what the owner has.
func (c *callers) request(m protoreflect.MethodDescriptor) proto.Message {
	blob, fresh := c.blob.Proto(), []byte(rand.Text())
	resource := func(d cas.Digest) string { return cas.Resource{Digest: d}.String() }
	q := c.message(m.Input())
	switch q.Interface().(type) {
	case *repb.FindMissingBlobsRequest:
		return &repb.FindMissingBlobsRequest{BlobDigests: []*repb.Digest{blob}}
	case *repb.BatchReadBlobsRequest:
		return &repb.BatchReadBlobsRequest{Digests: []*repb.Digest{blob}}
	case *repb.BatchUpdateBlobsRequest:
		return upload(fresh)
	case *gavelv1.ReadLogRequest:
		return &gavelv1.ReadLogRequest{Build: c.build[:], Team: true}
	case *gavelv1.ExchangeRequest:
		return &gavelv1.ExchangeRequest{Key: c.keys["owner"].PublicPKIX()}
	case *gavelv1.ReservedRequest:
		return &gavelv1.ReservedRequest{Use: wire.Encode(&build.TokenUse{Key: c.keys["owner"].PublicPKIX()})}
	case *bspb.ReadRequest:
		return &bspb.ReadRequest{ResourceName: resource(c.blob)}
	case *bspb.QueryWriteStatusRequest:
		return &bspb.QueryWriteStatusRequest{ResourceName: "uploads/1/" + resource(c.blob)}
	case *bspb.WriteRequest:
		return &bspb.WriteRequest{ResourceName: "uploads/1/" + resource(cas.Of(fresh)), Data: fresh, FinishWrite: true}
	}
	for name, value := range map[protoreflect.Name]any{"build": c.build[:], "lease": c.assignment[:], "action_digest": blob.ProtoReflect(), "root_digest": blob.ProtoReflect()} {
		if field := m.Input().Fields().ByName(name); field != nil {
			q.Set(field, protoreflect.ValueOf(value))
		}
	}
	return q.Interface()
}

// commands returns commands of each role, without a sender.
func (c *callers) commands() []build.Command {
	of := func(t build.Type, payload wire.Record) build.Command {
		return build.Command{Version: build.Version, Type: t, Payload: wire.Encode(payload), ValidUntilMillis: time.Hour.Milliseconds()}
	}
	return []build.Command{
		of(build.TypeAdmit, &build.Admit{Operator: "another"}),
		of(build.TypeCancel, &build.Cancel{Build: c.build}),
		of(build.TypeComplain, &build.Complain{}),
		of(build.TypeHeartbeat, &build.LeaseRef{Build: c.build, Lease: c.assignment}),
		of(build.TypeMint, &build.Money{Account: c.keys["other"].ID, Amount: 1}),
		of(build.TypeRevoke, &build.Revoke{Account: c.keys["revoked"].ID, Reason: "lost"}),
		of(build.TypeTickets, &build.BuyTickets{Pool: "none"}),
	}
}

func (c *callers) signed(identity string, m build.Command) proto.Message {
	m.Sender = c.keys[identity].ID
	copy(m.Request[:], rand.Text())
	var err error
	m.Signature, err = c.keys[identity].Sign(m.SigningBytes(c.cluster))
	c.check(err)
	return &gavelv1.SendRequest{Command: wire.Encode(&m)}
}

// answer is what came of a call. It is served even if it fails, unless it fails for who made it.
type answer struct {
	served bool
	absent bool // the farm has no such method
	text   string
}

// call sends one request, and judges the first answer.
func (c *callers) call(identity string, m protoreflect.MethodDescriptor, q proto.Message) answer {
	service, audience := string(m.Parent().FullName()), api.AudienceFarm
	if cmp.Or(served[nameOf(m)], served[string(m.Parent().Name())]) == "coordinator" && nameOf(m) != "Membership.Welcome" || nameOf(m) == "Membership.Backup" {
		audience = api.AudienceNode(c.keys["called"].ID)
	}
	if m.Parent().Name() == "Store" && identity == "coordinator" { // the admin calls it as a user of the farm
		audience = api.AudienceNode(c.keys["called"].ID)
	}
	ctx, cancel := context.WithTimeout(c.as(identity, audience), time.Minute)
	defer cancel()
	stream, err := c.conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, fmt.Sprintf("/%s/%s", service, m.Name()))
	c.check(err)
	_ = errors.Join(stream.SendMsg(q), stream.CloseSend()) // the answer has the error
	got := c.message(m.Output()).Interface()
	if err = stream.RecvMsg(got); err == nil {
		err = within(got)
	} else if err == io.EOF {
		err = nil
	}
	code := status.Code(err)
	hidden := code == codes.NotFound && (m.Parent().Name() == "ByteStream" || m.Parent().Name() == "ContentAddressableStorage")
	return answer{code != codes.Unauthenticated && code != codes.PermissionDenied && !hidden, code == codes.Unimplemented, fmt.Sprint(err)}
}

// within returns the refusal that an answer has in its body.
func within(m proto.Message) error {
	switch a := m.(type) {
	case *gavelv1.Receipt:
		if code := build.Code(a.Code); code == build.CodeNotAllowed || code == build.CodeUnknownAccount {
			return status.Error(codes.PermissionDenied, a.Detail)
		}
	case *repb.FindMissingBlobsResponse:
		if len(a.MissingBlobDigests) > 0 {
			return status.Error(codes.NotFound, "missing")
		}
	case *bspb.QueryWriteStatusResponse:
		if !a.Complete && a.CommittedSize == 0 {
			return status.Error(codes.NotFound, "missing")
		}
	case *repb.BatchReadBlobsResponse:
		return status.ErrorProto(a.Responses[0].Status)
	case *repb.BatchUpdateBlobsResponse:
		return status.ErrorProto(a.Responses[0].Status)
	}
	return nil
}
