package coordinator

import (
	"context"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"gavel/api"
	"gavel/internal/testkit/longtest"
)

// A call may have the whole process allocate callBytes, and perSentByte for each byte that its script has
// sent so far, but never more than maxCallBytes. Each read of the store and each decoded entry allocates, so
// this bounds the work too, however busy the machine is. callTimeout is for work that allocates nothing.
const (
	callBytes    = 48 << 20
	perSentByte  = 500
	maxCallBytes = 512 << 20
	callTimeout  = time.Minute
	maxSteps     = 40
)

// The bits of a script's first byte.
const (
	byBlake3 byte = 1 << iota
	byProxy
)

// FuzzRemoteExecution runs scripts against the whole Remote Execution API. A script makes blobs that name
// each other, and calls with them. No call may panic, get UNKNOWN or INTERNAL, or exceed its bounds.
func FuzzRemoteExecution(f *testing.F) {
	type seed struct {
		name string
		want codes.Code
	}
	seeds := map[string]seed{}
	for _, c := range fuzzSeeds() {
		for way := range byBlake3 | byProxy + 1 {
			if c.blake3Only && way&byBlake3 == 0 {
				continue
			}
			raw := append([]byte{way}, slices.Concat(c.steps...)...)
			seeds[string(raw)] = seed{c.name, c.want}
			f.Add(raw)
		}
	}
	farm := newFuzzFarm(f)
	f.Fuzz(func(t *testing.T, raw []byte) {
		s := &script{t: t, farm: farm, rest: raw, blobs: [][]byte{nil}}
		way := byte(s.next())
		s.blake3, s.proxied = way&byBlake3 != 0, way&byProxy != 0
		known, isSeed := seeds[string(raw)]
		t.Logf("%s: BLAKE3 %v, by proxy %v", known.name, s.blake3, s.proxied)
		for i := 0; i < maxSteps && len(s.rest) > 0; i++ {
			s.step()
		}
		if isSeed && s.last.Code() != known.want {
			t.Errorf("the last call ends with %v, want %v", s.last, known.want)
		}
	})
}

// script is one input of the fuzzer while it runs.
type script struct {
	t               *testing.T
	farm            *fuzzFarm
	rest            []byte // not read yet
	blake3, proxied bool

	blobs      [][]byte // the empty one first
	uploaded   int      // of blobs
	held, made int      // bytes in blobs; entries in them
	sent       int      // bytes, before compression
	damaging   bool     // the next request is damaged

	last   *status.Status // of the last call: its own, or else the last in its answers
	result *repb.ActionResult
	stdout string // the name of a stream
}

// call uploads the new blobs, and makes a call.
func (s *script) call(method string, requests ...proto.Message) {
	s.upload()
	var encoded [][]byte
	for _, q := range requests {
		raw := s.encode(q)
		if s.damaging {
			raw, s.damaging = s.damage(raw), false
		}
		encoded = append(encoded, raw)
	}
	s.send(method, encoded...)
}

// rawCodec sends and receives bytes as they are.
type rawCodec struct{}

func (rawCodec) Name() string { return "proto" }

func (rawCodec) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(v.([]byte))}, nil
}

func (rawCodec) Unmarshal(data mem.BufferSlice, v any) error {
	*v.(*[]byte) = data.Materialize()
	return nil
}

func allocated() int {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.TotalAlloc)
}

// send makes a call, and checks its statuses and its bounds.
func (s *script) send(method string, requests ...[]byte) {
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(method))
	check(s.t, err)
	answerType, err := protoregistry.GlobalTypes.FindMessageByName(found.(protoreflect.MethodDescriptor).Output().FullName())
	check(s.t, err)
	conn := s.farm.port
	if method == renameRPC {
		conn = s.farm.keyed
	} else if s.proxied {
		conn = s.farm.proxy
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), longtest.Timeout(callTimeout))
	defer cancel()
	ctx = metadata.AppendToOutgoingContext(ctx, reapi+"requestmetadata-bin", string(s.encode(&repb.RequestMetadata{ToolInvocationId: "i"})))
	s.last = nil
	before := allocated()
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/"+string(found.FullName().Parent())+"/"+string(found.Name()),
		grpc.ForceCodecV2(rawCodec{}), grpc.MaxCallRecvMsgSize(api.MaxAnswerBytes))
	check(s.t, err)
	for _, raw := range requests {
		s.sent += len(raw)
		if stream.SendMsg(raw) != nil {
			break // RecvMsg says why
		}
	}
	for err = stream.CloseSend(); err == nil; {
		var raw []byte
		if err = stream.RecvMsg(&raw); err == nil {
			answer := answerType.New().Interface()
			check(s.t, proto.Unmarshal(raw, answer))
			s.inspect(method, answer)
		}
	}
	used := allocated() - before
	if ctx.Err() != nil {
		s.t.Fatalf("%s has no answer after %v", method, callTimeout)
	}
	if err != io.EOF {
		s.note(method, status.Convert(err))
	}
	s.t.Logf("%s: %v %.200s (%d KiB allocated)", found.Name(), s.last.Code(), s.last.Message(), used>>10)
	if maximum := min(callBytes+perSentByte*s.sent, maxCallBytes); used > maximum {
		s.t.Fatalf("%s allocates %d MiB after %d bytes were sent, want at most %d MiB", method, used>>20, s.sent, maximum>>20)
	}
}

func (s *script) note(method string, got *status.Status) {
	if got.Code() == codes.Unknown || got.Code() == codes.Internal {
		s.t.Fatalf("%s: %v: %.500s", method, got.Code(), got.Message())
	}
	s.last = got
}

// inspect checks the statuses in an answer, and keeps what later calls can use.
func (s *script) inspect(method string, answer proto.Message) {
	switch a := answer.(type) {
	case *repb.BatchUpdateBlobsResponse:
		for _, r := range a.Responses {
			s.note(method, status.FromProto(r.Status))
		}
	case *repb.BatchReadBlobsResponse:
		for _, r := range a.Responses {
			s.note(method, status.FromProto(r.Status))
		}
	case *longrunningpb.Operation:
		progress, end := &repb.ExecuteOperationMetadata{}, &repb.ExecuteResponse{}
		check(s.t, a.Metadata.UnmarshalTo(progress))
		if strings.HasPrefix(progress.StdoutStreamName, "stdout/") {
			s.stdout = progress.StdoutStreamName
		}
		if a.Done {
			check(s.t, a.GetResponse().UnmarshalTo(end))
			s.note(method, status.FromProto(end.Status))
			s.result = end.Result
		}
	}
}

// fuzzSeed is a script without its first byte. It runs with both digest functions, at the
// coordinator's port and by the proxy, and its last call must end with want.
type fuzzSeed struct {
	name       string
	want       codes.Code
	blake3Only bool
	steps      [][]byte
}

func fuzzSeeds() []fuzzSeed {
	seed := func(name string, want codes.Code, steps ...[]byte) fuzzSeed {
		return fuzzSeed{name, want, false, steps}
	}
	blake3Only := func(s fuzzSeed) fuzzSeed { s.blake3Only = true; return s }
	type b = []byte
	// All of these refer to the newest blob.
	repeated := func(unit string, count byte) b {
		return slices.Concat(b{makeRepeated, byte(len(unit))}, b(unit), b{count})
	}
	directory := func(kind, count, flaw byte) b { return b{makeDirectory, 1, kind, 0, count, 0, flaw} }
	chain := func(levels, width byte) b { return b{makeChain, 0, correct, levels, width - 1} }
	command := func(choices ...byte) b { // and its action
		return slices.Concat(b{makeCommand}, choices, b{makeAction, 0, correct, 1, correct, 0, 0, 0})
	}
	action := func(output byte) b { return command(0, 0, 0, 0, 0, 1, output, 1) }
	const (
		ownText, outputDirectory, longName, deepOutput = 3, 2, 11, 12
		emptyFile                                      = "\x0a\x00" // as an entry of a directory
	)
	var (
		file    = repeated("x", 1)
		inputs  = slices.Concat(file, directory(files, 3, correct))
		plain   = action(0)
		execute = b{callExecute, 0, correct, 0, 0, 0}
		lookUp  = b{callGetResult, 0, correct, 0}
		getTree = b{callGetTree, 0, correct, 1, 0, 0, 0}
	)
	// 112 KB: seven directories with thousands of entries that have no digest.
	var malformed, root b
	for i := range byte(7) {
		malformed = slices.Concat(malformed, repeated(emptyFile, twoTo(13)), b{makeDamaged, 0, 0, 0, 2, 4, 0x0a, 2, 0x20, i})
		root = append(root, directories, 3, 1, 'a'+i, 1, 1, 2*i, correct)
	}
	malformed = slices.Concat(malformed, b{makeDirectory, 7}, root)
	return []fuzzSeed{
		seed("a build, and all that is asked about it", codes.OK, b{callCapabilities, 0}, b{callEvents, 0, 0, 0, 0, 0, 0}, inputs, chain(2, 2), getTree,
			b{callFindMissing, 0, 0, correct, 0, 0, 0}, b{callBatchRead, 0, 0, correct, 0, 0, 0}, b{callRead, 0, correct, 1, 0, 0, 0, 0},
			action(outputDirectory), execute, b{callRead, 0, correct, 0, 0, 1, 0, 0}, b{callUpdateResult, 0, correct, 0, 0, 0},
			b{callOperation, 0, correct, 0}, b{callOperation, 0, correct, 1}, b{callOperation, 0, correct, 2, 1}, b{callOperation, 0, correct, 3},
			b{callOperation, 0, correct, 4}, b{callOperation, 0, correct, 5, 0, 0, 0}, b{callEvents, 0, 0, 0, 0, 1, 1}, b{callRename, 0, correct, 0}, lookUp),
		blake3Only(seed("malformed directories, looked up", codes.InvalidArgument, malformed, plain, lookUp)),
		seed("malformed directories", codes.InvalidArgument, malformed, plain, execute),
		seed("a tree of 140 levels", codes.InvalidArgument, inputs, chain(140, 1), plain, execute),
		seed("a tree of 2^40 files", codes.InvalidArgument, inputs, chain(40, 2), plain, execute),
		seed("2^40 ways to a missing directory", codes.FailedPrecondition, file, directory(directories, 1, absent), chain(40, 2), plain, execute),
		seed("a missing file", codes.FailedPrecondition, file, directory(files, 1, absent), plain, execute),
		seed("2,048 missing files", codes.FailedPrecondition, directory(absentFiles, twoTo(11), correct), plain, execute),
		seed("a file of another size", codes.FailedPrecondition, file, directory(files, 1, longer), plain, execute),
		seed("a directory of an enormous size", codes.InvalidArgument, inputs, directory(directories, 1, enormous), plain, execute),
		seed("a link out of the tree", codes.OK, b{makeDirectory, 1, symlinks, 0, 1, 6}, plain, execute),
		seed("an output 200 levels down", codes.InvalidArgument, inputs, action(deepOutput), execute),
		seed("an output with a name of 256 bytes", codes.InvalidArgument, inputs, action(longName), execute),
		seed("25,000 directories above outputs", codes.OK, inputs,
			command(0, 0, 0, 0, 0, 1, ownText, 2, 'a', '/', 100, twoTo(8)), execute),
		seed("a missing working directory", codes.InvalidArgument, inputs, command(0, 0, 0, 1, 1, 0, 0), execute),
		seed("a missing working directory above an output", codes.OK, inputs, command(0, 0, 0, 1, 1, 0, 1, 0, 1), execute),
		seed("a file as the working directory", codes.InvalidArgument, file, directory(files, 1, correct),
			command(0, 0, 0, 1, 0, 0, 1, 0, 1), execute),
		seed("a directory as the working directory", codes.OK, inputs, chain(2, 2), command(0, 0, 0, 1, 0, 0, 0), execute),
		seed("a time limit of 68 years", codes.InvalidArgument, inputs, b{makeCommand, 0, 0, 0, 0, 0, 0, makeAction, 0, correct, 1, correct, 0, 5, 0}, execute),
		seed("an argument with a NUL", codes.InvalidArgument, inputs, command(3, 0, 0, 0, 0, 0), execute),
		seed("a directory of 3 million empty entries", codes.InvalidArgument, repeated(emptyFile, twoTo(22)), getTree, plain, execute),
		seed("a command of 2 million empty variables", codes.InvalidArgument, repeated("\x12\x00", twoTo(21)), b{makeAction, 0, correct, 1, correct, 0, 0, 0}, execute),
		seed("a batch of a million empty blobs", codes.InvalidArgument, repeated("\x12\x00", twoTo(20)), b{damageNextRequest, callBatchUpdate, 0, 0, 0, 0, 0, 1, 0}),
		seed("a request that is no protobuf", codes.InvalidArgument, b{damageNextRequest, callExecute, 0, correct, 0, 0, 0, 0, 5, 3}),
		seed("a translation that is no protobuf", codes.InvalidArgument, b{damageNextRequest, callRename, 0, correct, 0, 0, 5, 3}),
		seed("an upload that is no protobuf", codes.InvalidArgument, file, b{damageNextRequest, callWrite, 0, absent, 0, 0, 0, 0, 0, 0, 0, 0, 5, 3}),
		seed("an upload without a request", codes.InvalidArgument, b{callWrite, 0, correct, 0, 0, 0, 0, 3, 0}),
		seed("zstd that has more than its digest says", codes.InvalidArgument, repeated("\x00", twoTo(22)), b{callWrite, 0, absent, 1, 0, 0, 0, 0, 1, 0, 0}),
		seed("zstd that asks for a window of 16 GiB", codes.InvalidArgument, repeated("\x28\xb5\x2f\xfd\xe0\x00\x00\x00\x00\x04\x00\x00\x00\x02\x08", 2),
			b{callWrite, 0, absent, 1, 0, 0, 1, 0, 0, 0, 0}),
		seed("an output tree without a root", codes.InvalidArgument, b{makeTree, 0, callRename, 0, correct, 1, 1, 0, 0, otherFunction, 0, 0, callRename, 0, correct, 1, 1, 0, 0, correct, 0, 0}),
	}
}
