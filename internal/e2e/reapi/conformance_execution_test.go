package reapi

import (
	"bytes"
	"encoding/hex"
	"regexp"
	"slices"
	"time"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas/blake3names"
	"gavel/internal/reapi/pipeline"
)

//lint:file-ignore SA1019 servers must still understand the deprecated fields

// The jobs that several cases look at.
var (
	usual = caseAction{
		sh: "echo out; echo err >&2; mkdir -p d/b/c d/a; echo 1 >d/b/c/f; echo 2 >d/a/g; echo 3 >sub/f; ln -s f sub/l", out: []string{"d", "optional", "sub/f", "sub/l"},
		with: func(_ *repb.Action, c *repb.Command, _ *repb.ExecuteRequest) {
			c.OutputDirectoryFormat = repb.Command_TREE_AND_DIRECTORY
		},
	}
	large = caseAction{
		sh: "head -c 5000000 /dev/zero | tee o; cat o >&2", out: []string{"o"},
		with: func(_ *repb.Action, _ *repb.Command, q *repb.ExecuteRequest) {
			q.InlineStdout, q.InlineStderr, q.InlineOutputFiles = true, true, []string{"o"}
		},
	}
	late    = caseAction{sh: "echo 1 >o; echo begun; sleep 600", out: []string{"o"}, timeout: 5 * time.Second}
	linked  = caseAction{sh: "mkdir d; ln -s d l", with: command(func(m *repb.Command) { m.OutputFiles = []string{"l"} })}
	lacking = caseAction{sh: "cat absent", root: &repb.Directory{Files: []*repb.FileNode{{Name: "absent", Digest: digest([]byte("absent"))}}}}
)

func command(change func(*repb.Command)) func(*repb.Action, *repb.Command, *repb.ExecuteRequest) {
	return func(_ *repb.Action, c *repb.Command, _ *repb.ExecuteRequest) { change(c) }
}

// alone returns a job with a program of its own. The first action of a kind gets a build to itself.
func (c *caller) alone(sh string) caseAction {
	program := &repb.FileNode{Name: c.salt, Digest: c.put([]byte("#!/bin/sh\n" + sh)), IsExecutable: true}
	return caseAction{root: &repb.Directory{Files: []*repb.FileNode{program}}, with: command(func(m *repb.Command) { m.Arguments = []string{"./" + c.salt} })}
}

// violations returns the missing blobs that the answer to lacking names.
func (c *caller) violations() (all []*errdetails.PreconditionFailure_Violation) {
	err := c.run(lacking).err
	c.wantCode(codes.FailedPrecondition, err)
	for _, d := range status.Convert(err).Details() {
		if f, ok := d.(*errdetails.PreconditionFailure); ok {
			all = append(all, f.Violations...)
		}
	}
	if len(all) != 1 {
		c.Fatalf("%v has the violations %v", err, all)
	}
	return all
}

// whole checks that a blob of large is not inlined, in the answer and in the cache, although the client asks for it.
func whole(part func(*repb.ActionResult) ([]byte, *repb.Digest)) func(*caller) {
	return func(c *caller) {
		r := c.once(large)
		q := &repb.GetActionResultRequest{ActionDigest: r.action, InlineStdout: true, InlineStderr: true, InlineOutputFiles: large.out}
		for _, result := range []*repb.ActionResult{c.made(r), must(c.results.GetActionResult(c.Context(), q))(c)} {
			inlined, d := part(result)
			c.want(len(inlined) == 0 && d.GetSizeBytes() == 5_000_000 && c.has(d), len(inlined), d)
		}
	}
}

// records returns the tags of the records in the Tree of usual.
func (c *caller) records() (tags []byte) {
	_, raw := c.tree(c.made(c.once(usual)))
	for len(raw) > 0 {
		_, n := protowire.ConsumeBytes(raw[1:])
		must(0, protowire.ParseError(n))(c)
		tags, raw = append(tags, raw[0]), raw[1+n:]
	}
	return tags
}

// noVirtualTime holds for both demands on a duration that gavel does not report.
func noVirtualTime(c *caller) {
	m := c.made(c.once(usual)).ExecutionMetadata
	c.want(m.VirtualExecutionDuration == nil, "it is reported now, and needs real cases:", m)
}

// builtBy returns the build, and its row, that has made the result of a run.
func (c *caller) builtBy(r *run) string { return c.made(r).ExecutionMetadata.GetWorker() }

// twice runs a job, and then again with skip_cache_lookup.
func (c *caller) twice() (first, second *run) {
	q := c.upload(caseAction{sh: "true"})
	first = c.execute(q)
	q.SkipCacheLookup = true
	return first, c.execute(q)
}

var execution = []demand{
	met("Execution.Execute", "sets no error in the operation", func(c *caller) {
		for _, op := range slices.Concat(c.run(lacking).ops, c.once(late).ops) {
			c.want(op.GetError() == nil, op)
		}
	}),
	met("Execution.Execute", "names the missing blobs", func(c *caller) { v := c.violations()[0]; c.want(v.Type == "MISSING", v) }),
	met("Execution.Execute", "names a missing blob without SHA-256", func(c *caller) {
		v := c.violations()[0]
		c.want(v.Subject == "blobs/"+nameOf(lacking.root.Files[0].Digest), v)
	}),
	met("Action.timeout", "has a default", func(c *caller) {
		id, _, err := pipeline.BuildOf(c.builtBy(c.run(c.alone("true"))))
		must(0, err)(c)
		farm := must(client.ConnectKey(c.Context(), c.farm.Dir, ""))(c)
		defer farm.Close()
		b, own := must(farm.Farm().GetBuild(c.Context(), &gavelv1.GetBuildRequest{Build: id[:]}))(c), new(repb.Action)
		must(0, proto.Unmarshal(c.get(&repb.Digest{Hash: hex.EncodeToString(b.ActionDigest), SizeBytes: int64(b.ActionBytes)}), own))(c)
		c.want(own.Timeout.AsDuration() > 0, own)
	}),
	met("Action.timeout", "is refused above the maximum", func(c *caller) {
		c.wantCode(codes.InvalidArgument, c.run(caseAction{sh: "true", timeout: 1000 * time.Hour}).err)
	}),
	met("Action.timeout", "begins when a worker has the action", func(c *caller) {
		m := c.once(late).Result.GetExecutionMetadata()
		c.want(m.GetWorkerCompletedTimestamp().AsTime().Sub(m.GetWorkerStartTimestamp().AsTime()) >= late.timeout-time.Second, m) // the farm's clock ticks
	}),
	met("Action.platform", "comes before the command's", func(c *caller) {
		c.made(c.run(caseAction{sh: "true", with: func(a *repb.Action, m *repb.Command, _ *repb.ExecuteRequest) {
			a.Platform, m.Platform = platformWith("OSFamily", "linux"), platformWith("OSFamily", "windows")
		}}))
	}),
	met("Command.arguments", "the program is found by the command's PATH", func(c *caller) {
		bin := c.put(encoded(&repb.Directory{Files: []*repb.FileNode{{Name: "true", Digest: c.put([]byte("#!/bin/sh\necho own >o\n")), IsExecutable: true}}}))
		r := c.made(c.run(caseAction{out: []string{"o"}, root: &repb.Directory{Directories: []*repb.DirectoryNode{{Name: "tools", Digest: bin}}}, with: command(func(m *repb.Command) {
			m.Arguments, m.EnvironmentVariables = []string{"true"}, []*repb.Command_EnvironmentVariable{{Name: "PATH", Value: "tools:/bin"}}
		})}))
		c.want(c.file(r, "o") == "own", r)
	}),
	met("Command.output_directory_format", "an unknown one gives a Tree", func(c *caller) {
		c.tree(c.made(c.run(caseAction{sh: "mkdir d", out: []string{"d"}, with: command(func(m *repb.Command) { m.OutputDirectoryFormat = 99 })})))
	}),
	met("Platform.Property", "an unknown name is refused", func(c *caller) {
		c.wantCode(codes.InvalidArgument, c.run(caseAction{sh: "true", with: func(a *repb.Action, _ *repb.Command, _ *repb.ExecuteRequest) {
			a.Platform = platformWith("no-such", "1")
		}}).err)
	}),
	met("Directory", "is canonical in an output", func(c *caller) {
		t, _ := c.tree(c.made(c.once(usual)))
		c.want(len(t.Root.Directories) == 2 && t.Root.Directories[0].Name == "a" && t.Root.Directories[1].Name == "b", t)
	}),
	met("Digest", "messages are encoded canonically", func(c *caller) {
		t, raw := c.tree(c.made(c.once(usual)))
		c.want(bytes.Equal(raw, encoded(t)) && slices.ContainsFunc(t.Children, func(d *repb.Directory) bool { return proto.Equal(digest(encoded(d)), t.Root.Directories[0].Digest) }), t)
	}),
	met("ExecutedActionMetadata.virtual_execution_duration", "leaves out other time", noVirtualTime),
	met("ExecutedActionMetadata.virtual_execution_duration", "has the clock of the timeout", noVirtualTime),
	unmet("ActionResult.stdout_raw", "is empty unless the client asks for it", func(c *caller) { c.want(len(c.made(c.once(usual)).StdoutRaw) == 0) }),
	unmet("ActionResult.stderr_raw", "is empty unless the client asks for it", func(c *caller) { c.want(len(c.made(c.once(usual)).StderrRaw) == 0) }),
	met("OutputFile.contents", "is empty unless the client asks for it", func(c *caller) {
		f := must(c.cached(c.once(usual).action))(c).OutputFiles[0]
		c.want(len(f.Contents) == 0, f)
	}),
	met("ActionResult.stdout_raw", "is empty if it does not fit", whole(func(r *repb.ActionResult) ([]byte, *repb.Digest) { return r.StdoutRaw, r.StdoutDigest })),
	met("ActionResult.stderr_raw", "is empty if it does not fit", whole(func(r *repb.ActionResult) ([]byte, *repb.Digest) { return r.StderrRaw, r.StderrDigest })),
	met("OutputFile.contents", "is empty if it does not fit", whole(func(r *repb.ActionResult) ([]byte, *repb.Digest) {
		return r.OutputFiles[0].Contents, r.OutputFiles[0].Digest
	})),
	met("OutputFile.path", "is relative", func(c *caller) {
		r := c.made(c.once(usual))
		c.want(len(r.OutputFiles) == 1 && c.file(r, "sub/f") == "3", r)
	}),
	met("OutputDirectory.path", "is relative", func(c *caller) {
		ds := c.made(c.once(usual)).OutputDirectories
		c.want(len(ds) == 1 && ds[0].Path == "d", ds)
	}),
	met("OutputSymlink.path", "is relative", func(c *caller) {
		ls := c.made(c.once(usual)).OutputSymlinks
		c.want(len(ls) == 1 && ls[0].Path == "sub/l" && ls[0].Target == "f", ls)
	}),
	met("Tree.children", "have one order", func(c *caller) {
		_, one := c.tree(c.made(c.once(usual)))
		_, other := c.tree(c.made(c.run(caseAction{sh: "mkdir -p e/a e/b/c; echo 2 >e/a/g; echo 1 >e/b/c/f", out: []string{"e"}})))
		c.want(bytes.Equal(one, other))
	}),
	met("OutputDirectory.is_topologically_sorted", "parents come before their children", func(c *caller) {
		r := c.made(c.once(usual))
		t, _ := c.tree(r)
		named := map[string]bool{digest(encoded(t.Root)).Hash: true}
		for _, d := range append([]*repb.Directory{t.Root}, t.Children...) {
			c.want(named[digest(encoded(d)).Hash] && r.OutputDirectories[0].IsTopologicallySorted, t)
			for _, child := range d.Directories {
				named[child.Digest.Hash] = true
			}
		}
	}),
	met("OutputDirectory.is_topologically_sorted", "each record has a tag of one byte", func(c *caller) { tags := c.records(); c.want(string(tags) == "\x0a\x12\x12\x12", tags) }),
	met("OutputDirectory.root_directory_digest", "is that of the Tree's root", func(c *caller) {
		r := c.made(c.once(usual))
		t, _ := c.tree(r)
		c.want(bytes.Equal(c.get(r.OutputDirectories[0].RootDirectoryDigest), encoded(t.Root)), r)
	}),
	met("ExecuteRequest.skip_cache_lookup", "gives no earlier result", func(c *caller) {
		first, second := c.twice()
		c.want(!second.CachedResult && c.builtBy(first) != c.builtBy(second), second.ExecuteResponse)
	}),
	met("ExecuteRequest.skip_cache_lookup", "replaces the cached result", func(c *caller) {
		_, second := c.twice()
		got := must(c.cached(second.action))(c)
		c.want(got.ExecutionMetadata.GetWorker() == c.builtBy(second), got, c.builtBy(second))
	}),
	met("ExecuteRequest.digest_function", infers, func(c *caller) { c.made(c.once(usual)) }),
	met("ExecuteResponse.status", "has the errors of an execution", func(c *caller) { c.wantCode(codes.DeadlineExceeded, status.ErrorProto(c.once(late).Status)) }),
	met("ExecuteResponse.status", "a result with an error is not cached", func(c *caller) { c.wantCode(codes.NotFound, errorOf(c.cached(c.once(late).action))) }),
	met("ExecuteResponse.server_logs", "have readable keys", func(c *caller) {
		logs := c.once(late).ServerLogs
		c.want(len(logs) > 0, "a timeout has no remark")
		for key, log := range logs {
			c.want(regexp.MustCompile(`^[a-z][a-z ._-]*$`).MatchString(key) && len(c.get(log.Digest)) > 0, key)
		}
	}),
	met("ExecutionStage", "only the last message is completed and done", func(c *caller) {
		ops := c.once(usual).ops
		for i, op := range ops {
			var m repb.ExecuteOperationMetadata
			must(0, op.Metadata.UnmarshalTo(&m))(c)
			c.want(op.Done == (i == len(ops)-1) && op.Done == (m.Stage == repb.ExecutionStage_COMPLETED), i, op)
		}
	}),
	met("ExecutionCapabilities.digest_function", "is set", func(c *caller) { c.want(c.offers.ExecutionCapabilities.DigestFunction == repb.DigestFunction_SHA256) }),
	met("ExecutionCapabilities.digest_functions", "have the single one too", func(c *caller) {
		o := c.offers.ExecutionCapabilities
		c.want(slices.Contains(o.DigestFunctions, o.DigestFunction), o)
	}),
	met("ExecutionCapabilities.digest_functions", "a result has the function of its action", func(c *caller) {
		const by = repb.DigestFunction_BLAKE3
		other := func(b []byte) *repb.Digest { return blake3names.Proto(blake3names.Of(b)) }
		m := encoded(&repb.Command{Arguments: []string{"/bin/sh", "-c", "printf 1 >o; printf 2; mkdir d; cp o d"}, OutputPaths: []string{"d", "o"}, OutputDirectoryFormat: repb.Command_DIRECTORY_ONLY})
		a := encoded(&repb.Action{CommandDigest: other(m), InputRootDigest: other(nil), Salt: []byte(c.salt)})
		for _, b := range [][]byte{m, a} {
			must(c.write(plainly+"blake3/"+nameOf(other(b)), b))(c)
		}
		r := c.made(c.execute(&repb.ExecuteRequest{ActionDigest: other(a), DigestFunction: by}))
		c.want(proto.Equal(r.OutputFiles[0].Digest, other([]byte("1"))) && proto.Equal(r.StdoutDigest, other([]byte("2"))), r)
		root, err := c.read(&bspb.ReadRequest{ResourceName: "blobs/blake3/" + nameOf(r.OutputDirectories[0].RootDirectoryDigest)})
		c.want(bytes.Contains(root, []byte(r.OutputFiles[0].Digest.Hash)), err)
	}),
}

var executionOthers = []demand{
	met("Execution.WaitExecution", "finds an operation of an instance, and no unknown one", func(c *caller) {
		wait := func(name string) ([]*longrunningpb.Operation, error) {
			return drain(repb.NewExecutionClient(c.conn).WaitExecution(c.Context(), &repb.WaitExecutionRequest{Name: name}))
		}
		q := c.upload(caseAction{sh: "true"})
		q.InstanceName = "a/b"
		r := c.execute(q)
		c.made(r)
		ops := must(wait(r.ops[0].Name))(c)
		c.want(proto.Equal(ops[len(ops)-1], r.ops[len(r.ops)-1]), ops)
		c.wantCode(codes.NotFound, errorOf(wait("operations/unknown")))
		c.wantCode(codes.NotFound, errorOf(c.cached(q.ActionDigest)))
		c.wantCode(codes.OK, errorOf(c.results.GetActionResult(c.Context(), &repb.GetActionResultRequest{ActionDigest: q.ActionDigest, InstanceName: "a/b"})))
	}),
	met("Action.do_not_cache", "is neither merged nor cached", func(c *caller) {
		q := c.upload(caseAction{sh: "sleep 1", with: func(a *repb.Action, _ *repb.Command, _ *repb.ExecuteRequest) { a.DoNotCache = true }})
		var runs [2]*run
		atOnce(2, func(i int) { runs[i] = c.execute(q) })
		c.want(c.builtBy(runs[0]) != c.builtBy(runs[1]), c.builtBy(runs[0]))
		c.wantCode(codes.NotFound, errorOf(c.cached(q.ActionDigest)))
	}),
	met("Action.salt", "keeps results apart", func(c *caller) {
		first, _ := c.twice()
		again := c.run(caseAction{sh: "true"})
		c.salt += "2"
		other := c.run(caseAction{sh: "true"})
		c.want(again.CachedResult && !other.CachedResult && c.builtBy(first) != c.builtBy(other), again.ExecuteResponse, other.ExecuteResponse)
	}),
	met("ActionResult.stdout_digest", "has standard output alone", func(c *caller) {
		r := c.made(c.once(usual))
		c.want(string(c.get(r.StdoutDigest)) == "out\n" && string(c.get(r.StderrDigest)) == "err\n", r)
	}),
	unmet("ExecuteOperationMetadata.stdout_stream_name", "has standard output alone", func(c *caller) {
		var m repb.ExecuteOperationMetadata
		r := c.run(c.alone("echo out; echo err >&2"))
		must(0, r.ops[len(r.ops)-1].Metadata.UnmarshalTo(&m))(c)
		c.want(string(must(c.read(&bspb.ReadRequest{ResourceName: m.StdoutStreamName}))(c)) == "out\n")
	}),
	met("ExecuteResponse.status", "a timeout brings outputs and streams", func(c *caller) {
		r := c.once(late).Result
		c.want(c.file(r, "o") == "1" && string(c.get(r.GetStdoutDigest())) == "begun\n", r)
	}),
	met("Command.output_paths", "may be the working directory or lie above it", func(c *caller) {
		root := &repb.Directory{Directories: []*repb.DirectoryNode{{Name: "w", Digest: digest(nil)}}}
		r := c.made(c.run(caseAction{sh: "echo 1 >f; echo 2 >../x", out: []string{"", ".", "../x"}, root: root, with: command(func(m *repb.Command) { m.WorkingDirectory = "w" })}))
		t, _ := c.tree(r)
		c.want(len(r.OutputDirectories) == 2 && len(t.Root.Files) == 1 && c.file(r, "../x") == "2", r)
	}),
	met("ActionResult.output_directories", "a file in place of a directory is an error", func(c *caller) {
		c.wantCode(codes.FailedPrecondition, c.run(caseAction{sh: ": >d", with: command(func(m *repb.Command) { m.OutputDirectories = []string{"d"} })}).err)
	}),
	unmet("ActionResult.output_files", "a directory in place of a file is an error", func(c *caller) {
		c.wantCode(codes.FailedPrecondition, c.run(caseAction{sh: "mkdir f", with: command(func(m *repb.Command) { m.OutputFiles = []string{"f"} })}).err)
	}),
	unmet("ActionResult.output_symlinks", "is empty for a command without output_paths", func(c *caller) {
		c.want(len(c.made(c.once(linked)).OutputSymlinks) == 0)
	}),
	unmet("ActionResult.output_file_symlinks", "a link to a directory is an error", func(c *caller) { c.wantCode(codes.FailedPrecondition, c.once(linked).err) }),
	unmet("Command.output_node_properties", "an unknown one is refused", func(c *caller) {
		c.wantCode(codes.InvalidArgument, c.run(caseAction{sh: "true", with: command(func(m *repb.Command) { m.OutputNodeProperties = []string{"no-such"} })}).err)
	}),
	met("SymlinkNode.target", "may have .. anywhere, beside files with properties", func(c *caller) {
		mark := &repb.NodeProperties{Properties: []*repb.NodeProperty{{Name: "bazel_tool_input"}}}
		r := c.made(c.run(caseAction{sh: "cat l >o", out: []string{"o"}, root: &repb.Directory{
			Files:       []*repb.FileNode{{Name: "f", Digest: c.put([]byte("1")), NodeProperties: mark}},
			Directories: []*repb.DirectoryNode{{Name: "d", Digest: digest(nil)}}, Symlinks: []*repb.SymlinkNode{{Name: "l", Target: "d/../f"}},
		}}))
		c.want(c.file(r, "o") == "1", r)
	}),
	met("SymlinkAbsolutePathStrategy.Value.ALLOWED", "a link among the inputs may lead out of the input root", func(c *caller) {
		c.want(c.offers.CacheCapabilities.SymlinkAbsolutePathStrategy == repb.SymlinkAbsolutePathStrategy_ALLOWED)
		links := []*repb.SymlinkNode{{Name: "l", Target: "/bin"}, {Name: "up", Target: "../../../../bin/sh"}}
		r := c.made(c.run(caseAction{sh: "l/sh -c 'test -x up && echo 1' >o", out: []string{"o"}, root: &repb.Directory{Symlinks: links}}))
		c.want(c.file(r, "o") == "1", r)
	}),
	unmet("SymlinkAbsolutePathStrategy.Value.ALLOWED", "an output may be an absolute link", func(c *caller) {
		c.wantCode(codes.OK, c.run(caseAction{sh: "ln -s /bin l", out: []string{"l"}}).err)
	}),
}
