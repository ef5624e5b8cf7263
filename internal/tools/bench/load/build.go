package load

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/metadata"
)

// Action is a command of a build, as Bazel knows it.
type Action struct {
	Target, Mnemonic string
	Argv             []string
	Inputs           [][]string // sets of paths, which actions may share
	Outputs          []string
}

// Build is a build whose files are all known before it runs.
type Build struct {
	Stages [][]Action        // an action reads only sources and the outputs of earlier stages
	Files  map[string]string // the content of each source and output, by path
}

// buildJobs is Bazel's --jobs. Many actions at once fill large shifts.
const buildJobs = 400

// Run has the server at an address execute all actions under one invocation id. A build without stages only makes Bazel's first call.
func (b Build) Run(ctx context.Context, address, invocation string) error {
	c, err := dial(address)
	if err != nil {
		return err
	}
	defer c.conn.Close()
	first, err := asBazel(ctx, invocation, Action{})
	if err != nil {
		return err
	}
	if _, err := repb.NewCapabilitiesClient(c.conn).GetCapabilities(first, &repb.GetCapabilitiesRequest{}); err != nil {
		return err
	}
	u := &uploads{files: b.Files, digests: map[string]*repb.Digest{}, known: map[string]bool{}}
	for _, stage := range b.Stages {
		if err := c.runStage(ctx, u, invocation, stage); err != nil {
			return err
		}
	}
	return nil
}

func (c *client) runStage(ctx context.Context, u *uploads, invocation string, stage []Action) error {
	digests := make([]*repb.Digest, len(stage))
	for i, a := range stage {
		digests[i] = u.action(a)
	}
	if u.err != nil {
		return u.err
	}
	for batch := range slices.Chunk(u.pending, 1000) {
		if err := c.put(ctx, batch...); err != nil {
			return err
		}
	}
	u.pending = nil
	jobs, ctx := errgroup.WithContext(ctx)
	jobs.SetLimit(buildJobs)
	for i, a := range stage {
		jobs.Go(func() error {
			call, err := asBazel(ctx, invocation, a)
			if err != nil {
				return err
			}
			return c.run(call, digests[i], len(a.Outputs))
		})
	}
	return jobs.Wait()
}

// asBazel adds the metadata that Bazel sends with each call.
func asBazel(ctx context.Context, invocation string, a Action) (context.Context, error) {
	m, err := encode(&repb.RequestMetadata{
		ToolDetails: &repb.ToolDetails{ToolName: "bazel"}, ToolInvocationId: invocation, TargetId: a.Target, ActionMnemonic: a.Mnemonic,
	})
	return metadata.AppendToOutgoingContext(ctx, "build.bazel.remote.execution.v2.requestmetadata-bin", string(m)), err
}

// uploads gathers the blobs of a build's actions, each once.
type uploads struct {
	files   map[string]string
	digests map[string]*repb.Digest // of files, by path
	known   map[string]bool         // by hash
	pending [][]byte
	err     error // the first one
}

func (u *uploads) add(blob []byte, err error) *repb.Digest {
	if u.err == nil && err != nil {
		u.err = fmt.Errorf("encoding an action: %w", err)
	}
	d := digestOf(blob)
	if !u.known[d.Hash] {
		u.known[d.Hash] = true
		u.pending = append(u.pending, blob)
	}
	return d
}

func (u *uploads) action(a Action) *repb.Digest {
	command := u.add(encode(&repb.Command{
		Arguments: a.Argv, OutputPaths: slices.Sorted(slices.Values(a.Outputs)),
		EnvironmentVariables: []*repb.Command_EnvironmentVariable{{Name: "PATH", Value: "/bin:/usr/bin:/usr/local/bin"}},
	}))
	inputs := slices.Concat(a.Inputs...)
	slices.Sort(inputs)
	return u.add(encode(&repb.Action{CommandDigest: command, InputRootDigest: u.directory("", inputs)}))
}

// directory adds the tree of some sorted paths, which all begin with prefix. All files are executable, as Bazel sends them.
func (u *uploads) directory(prefix string, paths []string) *repb.Digest {
	dir := new(repb.Directory)
	below := map[string][]string{}
	for _, path := range paths {
		name, _, deeper := strings.Cut(path[len(prefix):], "/")
		if deeper {
			below[name] = append(below[name], path)
			continue
		}
		if u.digests[path] == nil {
			u.digests[path] = u.add([]byte(u.files[path]), nil)
		}
		dir.Files = append(dir.Files, &repb.FileNode{Name: name, Digest: u.digests[path], IsExecutable: true})
	}
	for _, name := range slices.Sorted(maps.Keys(below)) {
		dir.Directories = append(dir.Directories, &repb.DirectoryNode{Name: name, Digest: u.directory(prefix+name+"/", below[name])})
	}
	return u.add(encode(dir))
}
