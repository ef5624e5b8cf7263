package server

import (
	"context"
	"math"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"github.com/bazelbuild/remote-apis/build/bazel/semver"

	"gavel/cas"
)

// capabilities implements REAPI's service of that name.
type capabilities struct {
	repb.UnimplementedCapabilitiesServer
	executes, blake3 bool
	uploads          func(context.Context) bool // see Config
}

// GetCapabilities implements Capabilities.
func (c capabilities) GetCapabilities(ctx context.Context, _ *repb.GetCapabilitiesRequest) (*repb.ServerCapabilities, error) {
	out := Capabilities(c.executes)
	out.CacheCapabilities.SupportedBatchUpdateCompressors = []repb.Compressor_Value{repb.Compressor_ZSTD}
	out.CacheCapabilities.ActionCacheUpdateCapabilities.UpdateEnabled = c.uploads != nil && c.uploads(ctx)
	if c.blake3 {
		out.CacheCapabilities.DigestFunctions = append(out.CacheCapabilities.DigestFunctions, repb.DigestFunction_BLAKE3)
		out.ExecutionCapabilities.DigestFunctions = append(out.ExecutionCapabilities.DigestFunctions, repb.DigestFunction_BLAKE3)
	}
	return out, nil
}

// Capabilities returns the REAPI capabilities that a server of any release offers, with or without execution.
func Capabilities(executes bool) *repb.ServerCapabilities {
	all := &repb.PriorityCapabilities{Priorities: []*repb.PriorityCapabilities_PriorityRange{{MinPriority: math.MinInt32, MaxPriority: math.MaxInt32}}}
	return &repb.ServerCapabilities{
		CacheCapabilities: &repb.CacheCapabilities{
			DigestFunctions:        []repb.DigestFunction_Value{repb.DigestFunction_SHA256},
			SupportedCompressors:   []repb.Compressor_Value{repb.Compressor_ZSTD},
			MaxBatchTotalSizeBytes: offeredBatchBytes, MaxCasBlobSizeBytes: cas.MaxBlobBytes,
			SymlinkAbsolutePathStrategy:   repb.SymlinkAbsolutePathStrategy_ALLOWED,
			ActionCacheUpdateCapabilities: &repb.ActionCacheUpdateCapabilities{},
		},
		ExecutionCapabilities: &repb.ExecutionCapabilities{
			DigestFunction: repb.DigestFunction_SHA256, DigestFunctions: []repb.DigestFunction_Value{repb.DigestFunction_SHA256}, ExecEnabled: executes,
			ExecutionPriorityCapabilities: all,
		},
		LowApiVersion: &semver.SemVer{Major: 2}, HighApiVersion: &semver.SemVer{Major: 2, Minor: 13},
	}
}
