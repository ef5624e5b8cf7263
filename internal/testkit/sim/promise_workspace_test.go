package sim

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// answer is the result that Bazel has for a command.
type answer struct {
	*computation // as Bazel asked for it
	got          outcome
	action       string // its digest
	// ids are the invocation and the build request that got it from the farm, or uploaded it. They are empty if the
	// farm knew nothing of it.
	ids               []string
	fromDisk, retried bool // it is from the disk cache, or from an attempt that Bazel then gave up
	local             bool // a client made it
}

// workspace is a model of Bazel on one machine.
type workspace struct {
	*project
	remote         *bazel
	ctx            context.Context // has the token, if any
	request        string          // --build_request_id
	withoutSources bool            // the gate runs in a job that has only the output base
	damage         *runfileDamage  // nil if the launchers have the runfiles that Bazel gave them

	mu      sync.Mutex
	base    map[*rule]*answer  // the output base
	files   map[string]string  // its files
	disk    map[string]*answer // --disk_cache, by action; nil without that flag
	history []*answer          // all that the farm has answered or was given
}

// clean empties the output base.
func (ws *workspace) clean() {
	ws.base = map[*rule]*answer{}
	ws.files = map[string]string{}
}

// forgetTests makes the next build ask the farm for each test again.
func (ws *workspace) forgetTests() {
	maps.DeleteFunc(ws.base, func(_ *rule, a *answer) bool { return a.test })
	maps.DeleteFunc(ws.disk, func(_ string, a *answer) bool { return a.test })
}

// attempt carries out some rules under a new invocation id, and returns that id.
func (ws *workspace) attempt(rules []*rule, retried bool) (string, error) {
	ctx, cancel := context.WithTimeout(ws.ctx, maxWait)
	defer cancel()
	invocation := rand.Text()
	done := map[string]chan struct{}{} // by output; closed once that is up to date
	for _, r := range rules {
		done[r.output] = make(chan struct{})
	}
	all, ctx := errgroup.WithContext(ctx)
	for _, r := range rules {
		all.Go(func() error {
			for _, in := range slices.DeleteFunc(slices.Clone(r.inputs), func(in string) bool { return !generated(in) }) {
				select {
				case <-done[in]:
				case <-ctx.Done():
					return ctx.Err()
				}
			}
			m := &repb.RequestMetadata{ToolInvocationId: invocation, CorrelatedInvocationsId: ws.request, TargetId: r.label(), ActionMnemonic: r.mnemonic}
			err := ws.carryOut(ctx, r, m, retried)
			if err == nil {
				close(done[r.output])
			}
			return err
		})
	}
	return invocation, all.Wait()
}

func (ws *workspace) read(file string) string {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if generated(file) {
		return ws.files[file]
	}
	return ws.sources[file]
}

// written returns a file that Bazel writes itself.
func (p *project) written(r *rule, read func(string) string) string {
	switch r.mnemonic {
	case symlink, copyFile:
		return read(r.inputs[0])
	case templateExpand:
		return "expanded(" + read(r.inputs[0]) + ")"
	}
	return r.name + "@" + p.salt
}

// evaluate runs a rule's command honestly.
func (p *project) evaluate(r *rule, read func(string) string) *computation {
	inputs := map[string]string{}
	for _, pair := range p.staged(r) {
		inputs[pair[0]] = read(pair[1])
	}
	if r.parameter != "" {
		inputs[r.parameterFile()] = r.parameter + "\n"
	}
	return must(evaluate(p.sentArgv(r), r.mode, func(file string) (string, error) { return inputs[file], nil }))
}

// rightFiles runs the whole graph honestly.
func (p *project) rightFiles() map[string]string {
	files := maps.Clone(p.sources)
	read := func(file string) string { return files[file] }
	for _, r := range p.rules {
		if r.own() {
			files[r.output] = p.written(r, read)
		} else {
			files[r.output] = p.evaluate(r, read).right.content
		}
	}
	return files
}

// carryOut brings one output up to date. As Bazel does, it takes the first of: the output base, the disk cache, the
// remote cache, and a run. It keeps no failure.
func (ws *workspace) carryOut(ctx context.Context, r *rule, m *repb.RequestMetadata, retried bool) error {
	if r.own() {
		content := cmp.Or(r.leaves, ws.written(r, ws.read))
		ws.mu.Lock()
		defer ws.mu.Unlock()
		ws.files[r.output] = content
		return nil
	}
	a := &answer{computation: ws.evaluate(r, ws.read), retried: retried}
	all := blobs{}
	action := addAction(all, r, ws.sentArgv(r), a.inputs)
	a.action = action.Hash
	ws.mu.Lock()
	kept := ws.base[r]
	onDisk := ws.disk[a.action]
	ws.mu.Unlock()
	switch {
	case kept != nil && kept.action == a.action && kept.got.exit == 0:
		return nil
	case onDisk != nil:
		a.got = onDisk.got
		a.local = onDisk.local
		a.fromDisk = true
	case r.local && !r.uploads:
		a.runHere(r)
	default:
		ctx = metadata.AppendToOutgoingContext(ctx, "build.bazel.remote.execution.v2.requestmetadata-bin", string(must(proto.Marshal(m))))
		if err := ws.ask(ctx, r, a, action, all); err != nil {
			return fmt.Errorf("%s: %w", r.label(), err)
		}
		a.ids = []string{m.ToolInvocationId, m.CorrelatedInvocationsId}
	}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.base[r] = a
	ws.files[r.output] = a.got.content
	ws.history = append(ws.history, a)
	if ws.disk != nil && a.got.exit == 0 {
		ws.disk[a.action] = a
	}
	return nil
}

func addAction(all blobs, r *rule, argv []string, inputs map[string]string) *repb.Digest {
	files := map[string][]byte{}
	for file, content := range inputs {
		files[file] = []byte(content)
	}
	//lint:ignore SA1019 Bazel sends the platform in both places
	command := &repb.Command{Arguments: argv, OutputPaths: []string{r.output}, Platform: &repb.Platform{Properties: r.properties}}
	if r.mnemonic == testRunner {
		command.EnvironmentVariables = []*repb.Command_EnvironmentVariable{
			{Name: "TEST_SRCDIR", Value: binDir + r.name + ".runfiles"}, {Name: "TEST_TARGET", Value: r.label()},
			{Name: "TEST_TMPDIR", Value: "_tmp"}, {Name: "XML_OUTPUT_FILE", Value: r.output},
		}
	}
	if r.mode != "" {
		command.EnvironmentVariables = []*repb.Command_EnvironmentVariable{{Name: modeVariable, Value: r.mode}}
	}
	//lint:ignore SA1019 Bazel sends the platform in both places
	return all.addMessage(&repb.Action{CommandDigest: all.addMessage(command), InputRootDigest: all.addTree(files), Platform: command.Platform})
}

func (a *answer) runHere(r *rule) {
	a.local = true
	a.got = a.right
	a.got.content = cmp.Or(r.leaves, a.got.content)
	if r.poisoned && !a.test {
		a.got.content = "poisoned " + a.got.content
	}
}

// ask takes a result from the farm's cache. Without one it has the farm run the command, or runs it and uploads the result.
func (ws *workspace) ask(ctx context.Context, r *rule, a *answer, action *repb.Digest, all blobs) error {
	ctx, cancel := context.WithCancel(ctx) // gRPC keeps a stream that is not read to its end
	defer cancel()
	cache := repb.NewActionCacheClient(ws.remote.conn)
	result, err := cache.GetActionResult(ctx, &repb.GetActionResultRequest{ActionDigest: action})
	if status.Code(err) == codes.NotFound && r.local {
		a.runHere(r)
		result = &repb.ActionResult{OutputFiles: []*repb.OutputFile{{Path: r.output, Digest: all.add([]byte(a.got.content))}}}
		if err = ws.remote.upload(ctx, all); err == nil {
			_, err = cache.UpdateActionResult(ctx, &repb.UpdateActionResultRequest{ActionDigest: action, ActionResult: result})
		}
		return err
	}
	if status.Code(err) == codes.NotFound {
		if err = ws.remote.upload(ctx, all); err == nil {
			result, err = ws.remote.execute(ctx, action)
		}
	}
	if err != nil {
		return err
	}
	a.got.exit = int(result.ExitCode)
	if a.test { // its report is not compared
		a.got.content = a.right.content
		return nil
	}
	if a.got.exit != 0 || len(result.OutputFiles) != 1 {
		return fmt.Errorf("the command has failed: %v", result)
	}
	content, err := ws.remote.download(ctx, result.OutputFiles[0].Digest)
	a.got.content = string(content)
	return err
}

// materialise writes the workspace and its output base below dir, and returns the workspace. With minimal, Bazel has
// downloaded only the shipped files, the templates, and the inputs of local commands and copies.
func (ws *workspace) materialise(dir string, minimal bool) string {
	top := filepath.Join(dir, "workspace")
	execRoot := filepath.Join(dir, "base", "execroot", "__main__")
	writeFile(filepath.Join(top, "WORKSPACE"), "")
	for file, content := range ws.sources {
		if !ws.withoutSources {
			writeFile(filepath.Join(top, file), content)
		}
	}
	wanted := append(ws.behindFronts(), ws.shipped)
	for _, r := range slices.Backward(ws.rules) {
		if r.local || r.mnemonic == templateExpand || r.mnemonic == copyFile {
			wanted = append(wanted, r.inputs...)
		}
		if r.own() && slices.Contains(wanted, r.output) {
			wanted = append(wanted, r.inputs...)
		}
		if r.mnemonic != middleman && (!minimal || r.own() && r.mnemonic != symlink) {
			wanted = append(wanted, r.output)
		}
	}
	for _, file := range wanted {
		if content, made := ws.files[file]; made && !slices.Contains([]string{middleman, pathLink, runfilesList, runfilesTree}, ws.maker(file).mnemonic) {
			writeFile(filepath.Join(execRoot, file), content)
		}
	}
	ws.materialiseFronts(top, execRoot)
	writeLink(filepath.Join(top, "bazel-out"), filepath.Join(execRoot, "bazel-out"))
	writeLink(filepath.Join(top, "bazel-bin"), filepath.Join(execRoot, binDir))
	return top
}
