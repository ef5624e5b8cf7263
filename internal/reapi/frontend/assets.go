package frontend

import (
	"context"

	rapb "github.com/bazelbuild/remote-apis/build/bazel/remote/asset/v1"
	"google.golang.org/grpc"
)

// assetProxy passes the calls of the Remote Asset API on to the farm.
type assetProxy struct {
	rapb.UnimplementedFetchServer
	rapb.UnimplementedPushServer
	farm grpc.ClientConnInterface
}

func (p assetProxy) register(to *grpc.Server) {
	rapb.RegisterFetchServer(to, p)
	rapb.RegisterPushServer(to, p)
}

func (p assetProxy) FetchBlob(ctx context.Context, q *rapb.FetchBlobRequest) (*rapb.FetchBlobResponse, error) {
	return call[rapb.FetchBlobResponse](ctx, p.farm, q)
}

func (p assetProxy) FetchDirectory(ctx context.Context, q *rapb.FetchDirectoryRequest) (*rapb.FetchDirectoryResponse, error) {
	return call[rapb.FetchDirectoryResponse](ctx, p.farm, q)
}

func (p assetProxy) PushBlob(ctx context.Context, q *rapb.PushBlobRequest) (*rapb.PushBlobResponse, error) {
	return call[rapb.PushBlobResponse](ctx, p.farm, q)
}

func (p assetProxy) PushDirectory(ctx context.Context, q *rapb.PushDirectoryRequest) (*rapb.PushDirectoryResponse, error) {
	return call[rapb.PushDirectoryResponse](ctx, p.farm, q)
}
