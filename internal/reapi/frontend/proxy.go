package frontend

import (
	"context"
	"errors"
	"io"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"gavel/internal/protocol/assurancepb"
)

// Proxy forwards calls for blobs and cached results to the farm, and authenticates them with the account's key. A Proxy
// and a Server together provide all services that a REAPI client needs.
type Proxy struct {
	repb.UnimplementedCapabilitiesServer
	repb.UnimplementedContentAddressableStorageServer
	repb.UnimplementedActionCacheServer
	bspb.UnimplementedByteStreamServer
	offers  repb.CapabilitiesClient
	blobs   repb.ContentAddressableStorageClient
	results repb.ActionCacheClient
	streams bspb.ByteStreamClient
	small   *smallReads
	assets  assetProxy
	server  *Server // nil if executions are also passed on to the farm
}

// NewProxy returns a proxy that forwards calls over conn. s executes actions, and may be nil.
func NewProxy(conn grpc.ClientConnInterface, s *Server) *Proxy {
	blobs := repb.NewContentAddressableStorageClient(conn)
	return &Proxy{
		offers: repb.NewCapabilitiesClient(conn), blobs: blobs, results: repb.NewActionCacheClient(conn), streams: bspb.NewByteStreamClient(conn),
		small: newSmallReads(blobs), assets: assetProxy{farm: conn}, server: s,
	}
}

func (p *Proxy) memory() *Memory {
	if p.server == nil {
		return nil
	}
	return p.server.memory
}

// Register adds the proxy's services and the execution services to a gRPC server.
func (p *Proxy) Register(to *grpc.Server) {
	repb.RegisterCapabilitiesServer(to, p)
	repb.RegisterContentAddressableStorageServer(to, p)
	repb.RegisterActionCacheServer(to, p)
	bspb.RegisterByteStreamServer(to, p)
	p.assets.register(to)
	if p.server != nil {
		RegisterEvents(to, p.server.admit)
		p.server.Register(to)
	}
}

// GetCapabilities implements repb.CapabilitiesServer. It returns the farm's capabilities, with remote execution enabled.
func (p *Proxy) GetCapabilities(ctx context.Context, q *repb.GetCapabilitiesRequest) (*repb.ServerCapabilities, error) {
	out, err := p.offers.GetCapabilities(assurancepb.WithMetadata(assurancepb.AsClient(ctx), assurancepb.MetadataOf(ctx)), q)
	if err == nil && out.ExecutionCapabilities != nil {
		out.ExecutionCapabilities.ExecEnabled = true
	}
	return out, err
}

// GetActionResult implements repb.ActionCacheServer.
func (p *Proxy) GetActionResult(ctx context.Context, q *repb.GetActionResultRequest) (*repb.ActionResult, error) {
	if p.server == nil {
		return p.results.GetActionResult(ctx, q)
	}
	session, err := p.server.admit(ctx)
	if err != nil {
		return nil, err
	}
	call := assurancepb.WithMetadata(ctx, assurancepb.MetadataOf(ctx))
	if !session.IgnoreUploads { // a coordinator serves uploads only to calls with this origin
		call = assurancepb.AsClient(call)
	}
	r, err := p.results.GetActionResult(assurancepb.WithOrder(call, session.Pipeline.Order()), q)
	if err == nil {
		session.Notes.Cached(ctx, q, r)
	}
	return r, err
}

// UpdateActionResult implements repb.ActionCacheServer.
func (p *Proxy) UpdateActionResult(ctx context.Context, q *repb.UpdateActionResultRequest) (*repb.ActionResult, error) {
	return p.results.UpdateActionResult(assurancepb.WithMetadata(assurancepb.AsClient(ctx), assurancepb.MetadataOf(ctx)), q)
}

// FindMissingBlobs implements repb.ContentAddressableStorageServer.
func (p *Proxy) FindMissingBlobs(ctx context.Context, q *repb.FindMissingBlobsRequest) (*repb.FindMissingBlobsResponse, error) {
	return p.blobs.FindMissingBlobs(ctx, q)
}

// BatchUpdateBlobs implements repb.ContentAddressableStorageServer.
func (p *Proxy) BatchUpdateBlobs(ctx context.Context, q *repb.BatchUpdateBlobsRequest) (*repb.BatchUpdateBlobsResponse, error) {
	answer, err := p.blobs.BatchUpdateBlobs(ctx, q)
	for i, r := range answer.GetResponses() { // the responses have the same order as the requests
		if i < len(q.Requests) && r.Status.GetCode() == int32(codes.OK) {
			sent := q.Requests[i]
			p.memory().uploaded(inBatch(q.InstanceName, q.DigestFunction, sent.GetDigest()), sent.GetData(), sent.GetCompressor() == repb.Compressor_ZSTD)
		}
	}
	return answer, err
}

// BatchReadBlobs implements repb.ContentAddressableStorageServer.
func (p *Proxy) BatchReadBlobs(ctx context.Context, q *repb.BatchReadBlobsRequest) (*repb.BatchReadBlobsResponse, error) {
	if batch := p.memory().batch(q); batch != nil {
		return batch, nil
	}
	batch, err := p.blobs.BatchReadBlobs(ctx, q)
	if err == nil && p.server != nil {
		p.server.sealed.fill(ctx, batch)
	}
	return batch, err
}

// GetTree implements repb.ContentAddressableStorageServer.
func (p *Proxy) GetTree(q *repb.GetTreeRequest, to grpc.ServerStreamingServer[repb.GetTreeResponse]) error {
	from, err := p.blobs.GetTree(to.Context(), q)
	return pass(from, err, to.Send)
}

// Read implements bspb.ByteStreamServer.
func (p *Proxy) Read(q *bspb.ReadRequest, to bspb.ByteStream_ReadServer) error {
	if p.server != nil && IsStdout(q.ResourceName) {
		return p.server.ReadStdout(q, to)
	}
	if d, err := newDownload(q, to); err == nil { // the farm explains an invalid name
		if taken, err := p.readWhole(d); taken {
			return err
		}
	}
	from, err := p.streams.Read(to.Context(), q)
	return pass(from, err, to.Send)
}

// readWhole serves a download for which the proxy needs no stream from the farm.
func (p *Proxy) readWhole(d download) (taken bool, err error) {
	if p.server != nil {
		if taken, err := p.server.sealed.read(d); taken {
			return true, err
		}
		if taken, err := p.server.memory.read(d); taken {
			return true, err
		}
	}
	return p.small.read(d)
}

func pass[M any](from interface{ Recv() (*M, error) }, err error, send func(*M) error) error {
	for err == nil {
		var m *M
		if m, err = from.Recv(); err == nil {
			err = send(m)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// Write implements bspb.ByteStreamServer.
func (p *Proxy) Write(from bspb.ByteStream_WriteServer) error {
	to, err := p.streams.Write(from.Context())
	if err != nil {
		return err
	}
	var seen upload
	send := func(q *bspb.WriteRequest) error {
		seen.add(p.memory(), q)
		return to.Send(q)
	}
	if err := pass(from, nil, send); err != nil { // Send returns io.EOF if the farm already has the blob or has failed
		return err
	}
	answer, err := to.CloseAndRecv()
	if err != nil {
		return err
	}
	p.memory().uploaded(seen.name, seen.data, seen.zstd)
	return from.SendAndClose(answer)
}

// QueryWriteStatus implements bspb.ByteStreamServer.
func (p *Proxy) QueryWriteStatus(ctx context.Context, q *bspb.QueryWriteStatusRequest) (*bspb.QueryWriteStatusResponse, error) {
	return p.streams.QueryWriteStatus(ctx, q)
}
