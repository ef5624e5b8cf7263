package coordinator

import (
	"cmp"
	"fmt"
	"math"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"github.com/klauspost/compress/zstd"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	bespb "google.golang.org/genproto/googleapis/devtools/build/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
)

// This file turns the fuzzer's bytes into calls.

const (
	reapi         = "build.bazel.remote.execution.v2."
	storageRPC    = reapi + "ContentAddressableStorage."
	streamRPC     = "google.bytestream.ByteStream."
	operationsRPC = "google.longrunning.Operations."
	eventsRPC     = "google.devtools.build.v1.PublishBuildEvent."
	renameRPC     = "gavel.v1.Farm.Rename" // by which a proxy has names by BLAKE3 translated
)

// The steps of a script.
const (
	makeRepeated byte = iota
	makeDamaged
	makeDirectory
	makeChain
	makeCommand
	makeAction
	makeTree
	damageNextRequest
	callCapabilities
	callFindMissing
	callBatchUpdate
	callBatchRead
	callGetTree
	callRead
	callWrite
	callQueryWrite
	callGetResult
	callUpdateResult
	callExecute
	callOperation
	callEvents
	callRename
	steps
)

func (s *script) step() {
	switch byte(s.next()) % steps {
	case makeRepeated:
		s.repeated()
	case makeDamaged:
		s.add(s.damage(s.blob()))
	case makeDirectory:
		s.directory()
	case makeChain:
		s.chain()
	case makeCommand:
		s.command()
	case makeAction:
		s.action()
	case makeTree:
		s.outputTree()
	case damageNextRequest:
		s.damaging = true
	case callCapabilities:
		s.call(reapi+"Capabilities.GetCapabilities", &repb.GetCapabilitiesRequest{InstanceName: s.instance()})
	case callFindMissing:
		s.call(storageRPC+"FindMissingBlobs", &repb.FindMissingBlobsRequest{BlobDigests: s.digests(), InstanceName: s.instance(), DigestFunction: s.function()})
	case callBatchUpdate:
		q := &repb.BatchUpdateBlobsRequest{InstanceName: s.instance(), DigestFunction: s.function()}
		for range s.next() % 4 {
			raw := s.blob()
			q.Requests = append(q.Requests, &repb.BatchUpdateBlobsRequest_Request{Data: raw, Digest: s.spoil(raw), Compressor: repb.Compressor_Value(s.number())})
		}
		s.call(storageRPC+"BatchUpdateBlobs", q)
	case callBatchRead:
		s.call(storageRPC+"BatchReadBlobs", &repb.BatchReadBlobsRequest{Digests: s.digests(), InstanceName: s.instance(), DigestFunction: s.function()})
	case callGetTree:
		s.call(storageRPC+"GetTree", &repb.GetTreeRequest{
			RootDigest: s.digest(), PageSize: int32(s.number()), PageToken: choose(s, "", "1", "-1", "x", fmt.Sprint(math.MaxInt64)), InstanceName: s.instance(), DigestFunction: s.function(),
		})
	case callRead:
		name, _ := s.resource("", s.digest())
		s.call(streamRPC+"Read", &bspb.ReadRequest{ResourceName: choose(s, name, s.stdout, "stdout/"), ReadOffset: s.number(), ReadLimit: s.number()})
	case callWrite:
		s.write()
	case callQueryWrite:
		name, _ := s.resource("uploads/u/", s.digest())
		s.call(streamRPC+"QueryWriteStatus", &bspb.QueryWriteStatusRequest{ResourceName: name})
	case callGetResult:
		s.call(reapi+"ActionCache.GetActionResult", &repb.GetActionResultRequest{ActionDigest: s.digest(), DigestFunction: s.function()})
	case callUpdateResult:
		s.call(reapi+"ActionCache.UpdateActionResult", &repb.UpdateActionResultRequest{ActionDigest: s.digest(), ActionResult: s.actionResult(), DigestFunction: s.function()})
	case callExecute:
		s.call(reapi+"Execution.Execute", &repb.ExecuteRequest{
			ActionDigest: s.digest(), SkipCacheLookup: choose(s, false, true), ExecutionPolicy: &repb.ExecutionPolicy{Priority: int32(s.number())}, DigestFunction: s.function(),
		})
	case callOperation:
		s.operate()
	case callEvents:
		s.events()
	case callRename:
		d := s.digest()
		if choose(s, true, false) {
			s.call(renameRPC, &gavelv1.RenameRequest{Action: spelled(d)})
		} else {
			s.call(renameRPC, &gavelv1.RenameRequest{Result: s.encode(s.actionResult())})
		}
	}
}

func spelled(d *repb.Digest) string { return fmt.Sprintf("%s/%d", d.GetHash(), d.GetSizeBytes()) }

func (s *script) instance() string { return choose(s, "", "main", api.ImagesInstance, "blobs") }

func (s *script) ownFunction() repb.DigestFunction_Value {
	if s.blake3 {
		return repb.DigestFunction_BLAKE3
	}
	return repb.DigestFunction_SHA256
}

func (s *script) function() repb.DigestFunction_Value {
	return choose(s, s.ownFunction(), repb.DigestFunction_UNKNOWN, repb.DigestFunction_BLAKE3, repb.DigestFunction_MD5)
}

// named returns a digest as it stands in the names of resources and operations.
func (s *script) named(d *repb.Digest) string {
	if s.blake3 {
		return "blake3/" + spelled(d)
	}
	return spelled(d)
}

func (s *script) resource(upload string, d *repb.Digest) (name string, compressed bool) {
	kind := choose(s, "blobs/", "compressed-blobs/zstd/", "compressed-blobs/deflate/", "")
	name = upload + kind + s.named(d)
	if instance := s.instance(); instance != "" {
		name = instance + "/" + name
	}
	return name, kind == "compressed-blobs/zstd/"
}

// actionResult returns the last result that the script got, perhaps with more outputs.
func (s *script) actionResult() *repb.ActionResult {
	r := proto.CloneOf(cmp.Or(s.result, &repb.ActionResult{}))
	if choose(s, false, true) {
		for _, d := range s.digests() {
			r.OutputDirectories = append(r.OutputDirectories, &repb.OutputDirectory{TreeDigest: d})
		}
	}
	if choose(s, false, true) {
		for _, d := range s.digests() {
			r.OutputFiles = append(r.OutputFiles, &repb.OutputFile{Digest: d})
		}
	}
	return r
}

var compressor, _ = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1)) // these options are valid

// write sends a blob by ByteStream, under the digest of any blob.
func (s *script) write() {
	name, compressed := s.resource("uploads/u/", s.digest())
	data := s.blob()
	if compressed && choose(s, true, false) {
		data = compressor.EncodeAll(data, nil)
	}
	if choose(s, false, true) {
		data = s.damage(data)
	}
	var requests []proto.Message
	for parts, offset := choose(s, 1, 2, 3, 0), s.number(); parts > 0; parts-- {
		n := len(data) / parts
		requests = append(requests, &bspb.WriteRequest{ResourceName: name, WriteOffset: offset, Data: data[:n], FinishWrite: parts == 1 && choose(s, true, false)})
		data, offset = data[n:], offset+int64(n)
	}
	s.call(streamRPC+"Write", requests...)
}

func (s *script) operate() {
	name := "operations/" + s.named(s.digest())
	switch s.next() % 6 {
	case 0:
		s.call(reapi+"Execution.WaitExecution", &repb.WaitExecutionRequest{Name: name})
	case 1:
		s.call(operationsRPC+"GetOperation", &longrunningpb.GetOperationRequest{Name: name})
	case 2:
		s.call(operationsRPC+"WaitOperation", &longrunningpb.WaitOperationRequest{Name: name, Timeout: &durationpb.Duration{Seconds: s.number()}})
	case 3:
		s.call(operationsRPC+"CancelOperation", &longrunningpb.CancelOperationRequest{Name: name})
	case 4:
		s.call(operationsRPC+"DeleteOperation", &longrunningpb.DeleteOperationRequest{Name: name})
	case 5:
		s.call(operationsRPC+"ListOperations", &longrunningpb.ListOperationsRequest{PageSize: int32(s.number()), PageToken: s.text()})
	}
}

func (s *script) events() {
	event := &bespb.OrderedBuildEvent{SequenceNumber: s.number(), StreamId: choose(s, &bespb.StreamId{InvocationId: "i" + s.text()}, nil), Event: choose(s,
		&bespb.BuildEvent{Event: &bespb.BuildEvent_InvocationAttemptStarted_{InvocationAttemptStarted: &bespb.BuildEvent_InvocationAttemptStarted{}}},
		&bespb.BuildEvent{Event: &bespb.BuildEvent_InvocationAttemptFinished_{InvocationAttemptFinished: &bespb.BuildEvent_InvocationAttemptFinished{}}},
		nil)}
	if choose(s, true, false) {
		s.call(eventsRPC+"PublishLifecycleEvent", &bespb.PublishLifecycleEventRequest{BuildEvent: event})
	} else {
		s.call(eventsRPC+"PublishBuildToolEventStream", &bespb.PublishBuildToolEventStreamRequest{OrderedBuildEvent: event}, &bespb.PublishBuildToolEventStreamRequest{})
	}
}

// upload sends the blobs that the script has made since its last call.
func (s *script) upload() {
	batch, cost := &repb.BatchUpdateBlobsRequest{DigestFunction: s.ownFunction()}, 0
	for _, raw := range s.blobs[s.uploaded:] {
		d := digestBy(s.blake3, raw)
		if cost += len(raw); cost < cas.MaxBatchBytes/2 {
			batch.Requests = append(batch.Requests, &repb.BatchUpdateBlobsRequest_Request{Digest: d, Data: raw})
			continue
		}
		s.sent += len(raw)
		s.send(streamRPC+"Write", s.encode(&bspb.WriteRequest{ResourceName: "uploads/whole/compressed-blobs/zstd/" + s.named(d), Data: compressor.EncodeAll(raw, nil), FinishWrite: true}))
	}
	s.uploaded = len(s.blobs)
	if len(batch.Requests) > 0 {
		s.send(storageRPC+"BatchUpdateBlobs", s.encode(batch))
	}
}
