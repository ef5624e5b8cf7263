package resultcheck

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
)

// MaxGraphBytes limits the text of a graph, which is read whole. That is enough for some 300,000 compiler commands.
const MaxGraphBytes = 1 << 30

// printedGraph is the part of aquery's output that the gate reads.
type printedGraph struct {
	Artifacts         []printedArtifact
	Actions           []printedAction
	Targets           []printedTarget
	DepSetOfFiles     []printedDepset
	Configuration     []printedConfiguration
	AspectDescriptors []printedAspect
	PathFragments     []fragment
}

type printedArtifact struct {
	ID, PathFragmentID uint32
	IsTreeArtifact     bool
}

type printedAction struct {
	TargetID, ConfigurationID                      uint32
	Mnemonic                                       string
	DiscoversInputs                                bool
	Arguments                                      []string
	InputDepSetIDs, OutputIDs, AspectDescriptorIDs []uint32
	EnvironmentVariables, ExecutionInfo            []pair
	ownText
}

type printedTarget struct {
	ID    uint32
	Label string
}

type printedDepset struct {
	ID                                     uint32
	DirectArtifactIDs, TransitiveDepSetIDs []uint32
}

type printedConfiguration struct {
	ID       uint32
	Checksum string
}

type printedAspect struct {
	ID   uint32
	Name string
}

// fragment is one component of a path, as the printed graph stores paths.
type fragment struct {
	ID, ParentID uint32
	Label        string
}

// ReadGraph reads the output of bazel aquery --output=proto or --output=jsonproto. It refuses a graph without actions.
func ReadGraph(from io.Reader) (*Graph, error) {
	printed, err := readPrinted(from)
	switch {
	case err != nil:
		return nil, err
	case printed == nil:
		return nil, errors.New("the graph is empty, so bazel aquery may have failed")
	}
	g, err := printed.usable()
	if err == nil && len(printed.Actions) == 0 {
		return nil, errors.New("the graph cannot be used: it has no action: query the targets that you have built, as in 'deps(//...)'")
	}
	return g, err
}

// ReadRunGraph is like ReadGraph, for the graph of a Run. That graph may be empty, because targets may consist of sources alone.
func ReadRunGraph(from io.Reader) (*Graph, error) {
	printed, err := readPrinted(from)
	if err != nil {
		return nil, err
	}
	if printed == nil {
		printed = new(printedGraph)
	}
	return printed.usable()
}

// ReadTexts reads the output of bazel aquery --include_file_write_contents, and returns the value of Run.Texts.
func ReadTexts(from io.Reader) (map[string]string, error) {
	g, err := ReadRunGraph(from)
	if err != nil {
		return nil, err
	}
	texts := map[string]string{}
	for name, a := range g.artifacts {
		if a.maker != nil && a.maker.text.FileContents != "" {
			texts[name] = a.maker.text.FileContents
		}
	}
	return texts, nil
}

// readPrinted decodes either form of aquery's output. It returns nil if there is no output.
func readPrinted(from io.Reader) (*printedGraph, error) {
	raw, err := io.ReadAll(io.LimitReader(from, MaxGraphBytes+1))
	if err != nil {
		return nil, fmt.Errorf("reading Bazel's graph: %w", err)
	}
	printed := new(printedGraph)
	switch text := bytes.TrimSpace(bytes.TrimPrefix(raw, []byte("\ufeff"))); {
	case len(raw) > MaxGraphBytes:
		return nil, fmt.Errorf("the graph has more than %d GiB: query only the targets that you ship", MaxGraphBytes>>30)
	case len(text) == 0:
		return nil, nil
	case bytes.HasPrefix(text, []byte{0xff, 0xfe}), bytes.HasPrefix(text, []byte{0xfe, 0xff}):
		return nil, errors.New("the graph was saved as UTF-16: save it as UTF-8, or pipe bazel aquery into --graph -")
	case text[0] == '{':
		err = json.Unmarshal(text, printed)
	default:
		err = printed.decode(raw)
	}
	if err != nil {
		return nil, fmt.Errorf("the graph is not the whole output of bazel aquery --output=proto or --output=jsonproto: %w", err)
	}
	return printed, nil
}

func (p *printedGraph) usable() (*Graph, error) {
	g, err := p.link()
	if err != nil {
		return nil, fmt.Errorf("the graph cannot be used: %w", err)
	}
	return g, nil
}

// link replaces the ids of the printed graph with pointers.
func (p *printedGraph) link() (*Graph, error) {
	g := &Graph{artifacts: map[string]*artifact{}, testDirs: map[string]*action{}, runfiles: map[string][]*action{}, targets: map[string]*target{}}
	artifacts, err := p.linkArtifacts(g)
	if err != nil {
		return nil, err
	}
	sets, err := p.linkDepsets(artifacts)
	if err != nil {
		return nil, err
	}
	labels := map[uint32]string{}
	for _, t := range p.Targets {
		labels[t.ID] = plainLabel(FromBazel(t.Label))
	}
	checksums := map[uint32]string{}
	for _, c := range p.Configuration {
		checksums[c.ID] = c.Checksum
	}
	aspects := map[uint32]string{}
	for _, a := range p.AspectDescriptors {
		aspects[a.ID] = a.Name
	}
	var commands, unknown bool
	for _, printed := range p.Actions {
		a := &action{target: labels[printed.TargetID], mnemonic: printed.Mnemonic, argv: printed.Arguments, prunes: printed.DiscoversInputs}
		a.env = printed.EnvironmentVariables
		a.text = printed.ownText
		for _, requirement := range printed.ExecutionInfo {
			a.requirements = append(a.requirements, requirement.Key)
		}
		for _, id := range printed.AspectDescriptorIDs {
			a.aspects = append(a.aspects, aspects[id])
		}
		if a.inputs, err = lookUp(sets, printed.InputDepSetIDs); err != nil {
			return nil, err
		}
		if a.outputs, err = lookUp(artifacts, printed.OutputIDs); err != nil {
			return nil, err
		}
		if len(a.outputs) == 0 {
			return nil, errors.New("an action has no outputs: query without --noinclude_artifacts")
		}
		g.add(a)
		g.addTarget(a, checksums[printed.ConfigurationID])
		commands = commands || len(a.argv) > 0
		unknown = unknown || !a.is(slices.Concat(linksInput, writesText, gathersRunfile, writesOther))
	}
	if unknown && !commands { // each command would pass as an action of Bazel's own
		return nil, errors.New("no action has arguments: query without --noinclude_commandline")
	}
	return g, nil
}

func (p *printedGraph) linkArtifacts(g *Graph) (map[uint32]*artifact, error) {
	fragments := map[uint32]fragment{}
	for _, f := range p.PathFragments {
		fragments[f.ID] = f
	}
	byID := map[uint32]*artifact{}
	for _, printed := range p.Artifacts {
		var names []string
		for id := printed.PathFragmentID; id != 0 || len(names) == 0; id = fragments[id].ParentID {
			f, ok := fragments[id]
			if !ok || len(names) > lineage.MaxDepth || len(f.Label) > lineage.MaxPathBytes {
				return nil, fmt.Errorf("artifact %d has no valid path", printed.ID)
			}
			names = append(names, f.Label)
		}
		slices.Reverse(names)
		name := strings.Join(names, "/")
		if g.artifacts[name] == nil {
			g.artifacts[name] = &artifact{path: name, tree: printed.IsTreeArtifact}
		}
		byID[printed.ID] = g.artifacts[name]
	}
	return byID, nil
}

func (p *printedGraph) linkDepsets(artifacts map[uint32]*artifact) (sets map[uint32]*depset, err error) {
	sets = map[uint32]*depset{}
	for _, printed := range p.DepSetOfFiles {
		sets[printed.ID] = new(depset)
	}
	for _, printed := range p.DepSetOfFiles {
		set := sets[printed.ID]
		if set.files, err = lookUp(artifacts, printed.DirectArtifactIDs); err != nil {
			return nil, err
		}
		if set.sets, err = lookUp(sets, printed.TransitiveDepSetIDs); err != nil {
			return nil, err
		}
	}
	return sets, nil
}

func lookUp[T any](all map[uint32]*T, ids []uint32) ([]*T, error) {
	found := make([]*T, len(ids))
	for i, id := range ids {
		if found[i] = all[id]; found[i] == nil {
			return nil, fmt.Errorf("it uses the id %d, but does not define it", id)
		}
	}
	return found, nil
}
