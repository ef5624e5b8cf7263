package pipeline

import (
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/proof/lineage"
	"gavel/internal/reapi/platform"
)

// outputWeight is how many inputs one output counts as, when actions are batched into one build. It is 5 because a
// batch may have only a fifth as many outputs as inputs. So an action with very many outputs is built alone, and cannot
// make other actions fail.
const outputWeight = 5

// Prepared is a client's action after translation to the farm's form.
type Prepared struct {
	Action     *action.Action
	InputBytes int64
	Platform   *repb.Platform        // the platform as the client sent it
	Place      action.Place          // Platform translated to this farm's image, pool and limits
	Blobs      map[cas.Digest][]byte // the blobs that translation created, which the client has not uploaded
	inputs     int64                 // the number of input files, directories and links, plus outputWeight per output
	files      func() []cas.Digest   // returns the input files
	inputTree  *tree.Tree            // the input tree as the client sent it
	stored     time.Time             // the time when Blobs were uploaded ahead of the submission, or zero
	cacheless  bool                  // the result must not be cached
}

// Prepare translates an encoded action and its command. The same bytes give the same action unless the farm's
// platform settings change. The parent directories of the outputs are added to the inputs, because REAPI promises that they
// exist. The error wraps cas.ErrNotFound if an input is missing, and action.ErrMalformed if the action cannot be built as
// written.
func Prepare(ctx context.Context, from cas.Fetcher, on platform.Farm, raw, command []byte) (*Prepared, error) {
	var asked *repb.Platform
	var at action.Place
	a, err := action.Foreign(raw, command, func(p *repb.Platform) (_ action.Place, err error) {
		asked = p
		at, err = on.Place(ctx, p)
		return at, err
	})
	if err != nil {
		return nil, err
	}
	p, err := withInputs(ctx, from, a, raw)
	if err == nil {
		p.Platform, p.Place = asked, at
	}
	return p, err
}

// withInputs loads a translated action's input tree, and adds the outputs' parent directories. raw is the client's encoded action.
func withInputs(ctx context.Context, from cas.Fetcher, a *action.Action, raw []byte) (*Prepared, error) {
	inputs, err := tree.Load(ctx, from, a.InputRoot, tree.Limits{})
	if err != nil {
		return nil, fmt.Errorf("reading the inputs: %w", err)
	}
	if i := slices.IndexFunc(a.Reports, lineage.WrittenByBazel); i >= 0 { // a check would take such an input for Bazel's own
		return nil, fmt.Errorf("%w: the output %q cannot be a log, because Bazel writes files of such names itself: give %s a narrower pattern", action.ErrMalformed, a.Reports[i], platform.LogsProperty)
	}
	outputs := a.Declared()
	// The working directory may be missing only if the command has outputs. It is then added below.
	if is := inputs.TypeOf(a.WorkDir); a.WorkDir != "" && is != tree.Dir && (is != 0 || len(outputs) == 0) {
		return nil, fmt.Errorf("%w: the working directory %q is not a directory in the input root", action.ErrMalformed, a.WorkDir)
	}
	leading := []string{}
	if a.OutputsAtRoot && a.WorkDir != "" {
		leading = append(leading, a.WorkDir)
	}
	for _, out := range outputs {
		if _, err := tree.NewComponent(path.Base(out)); err != nil && out != "." {
			return nil, fmt.Errorf("%w: invalid output path: %w", action.ErrMalformed, err)
		}
		if above := path.Dir(path.Join(a.OutputBase(), out)); above != "." {
			leading = append(leading, above)
		}
	}
	var m repb.Action
	p := &Prepared{Action: a, InputBytes: inputs.Totals.Bytes, inputs: inputs.Totals.Entries + outputWeight*int64(len(outputs)), files: inputs.Files, inputTree: inputs, cacheless: proto.Unmarshal(raw, &m) != nil || m.DoNotCache}
	if a.InputRoot, p.Blobs, err = inputs.WithDirectories(leading); err != nil {
		return nil, fmt.Errorf("%w: %w", action.ErrMalformed, err)
	}
	rawAction, rawCommand, err := a.Encode()
	if err != nil {
		return nil, err
	}
	if len(rawCommand) > cas.MaxWideCommandBytes {
		return nil, fmt.Errorf("%w: the command has %d bytes, but the limit is %d. The size includes each output's path from the input root. Declare the outputs' directory instead of each file", action.ErrMalformed, len(rawCommand), cas.MaxWideCommandBytes)
	}
	p.Blobs[cas.Of(rawAction)], p.Blobs[cas.Of(rawCommand)] = rawAction, rawCommand
	return p, nil
}
