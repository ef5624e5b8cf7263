package resultcheck

import (
	"path"
	"strings"

	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// outputs maps the paths of a step's outputs, in Bazel's usual layout, to those outputs.
type outputs map[string]*build.Output

func (g *graphWalk) outputsOf(s *gather.Step) outputs {
	all := g.outputs[s]
	if all == nil {
		all = outputs{}
		for i, o := range s.Result.Outputs {
			if name, generated := lineage.GeneratedPath(o.Path); generated {
				all[name] = &s.Result.Outputs[i]
			}
		}
		g.outputs[s] = all
	}
	return all
}

// names returns the paths and digests by which the farm can look up the steps that made the node's content.
func (n *node) names() (names []lineage.Output) {
	for _, f := range n.files {
		names = append(names, lineage.Output{Path: f.Path, Sum: f.SHA256})
	}
	if len(n.files) == 0 || n.single() && n.files[0].Target == "" { // the step may have made an empty directory, or a link to the file
		names = append(names, lineage.Output{Path: n.path})
	}
	return names
}

// contain reports whether a step's outputs contain a node's content. The step may have made a link where the node has a
// file. For each such link, linked has the content that the link's target must have.
func (all outputs) contain(n *node) (linked []content, _ bool) {
	wanted := map[string]bool{}
	for _, f := range n.files {
		for at := f.Path; len(at) >= len(n.path) && !wanted[at]; at = path.Dir(at) { // a link may stand for a directory
			wanted[at] = true
		}
		if o := all[f.Path]; o != nil && o.Type != build.OutputDir && o.Digest == f.SHA256 && o.Target == f.Target {
			continue
		}
		target, ok := all.throughLink(f.Path)
		if !ok || f.Target != "" {
			return nil, false
		}
		linked = append(linked, contentOf(f.Path, f).at(target))
	}
	if !n.whole || n.single() {
		return linked, true
	}
	for name, o := range all {
		if o.Type != build.OutputDir && strings.HasPrefix(name, n.path+"/") && !wanted[name] && !all.linksToEmptyDirectory(name) {
			return nil, false
		}
	}
	return linked, len(n.files) > 0 || all[n.path] != nil && all[n.path].Type == build.OutputDir
}

// linksToEmptyDirectory reports whether an output is a link to a directory without files. Bazel leaves such a link out.
func (all outputs) linksToEmptyDirectory(name string) bool {
	target, ok := all.throughLink(name)
	return ok && all[target] != nil && all[target].Type == build.OutputDir && len(all.contentAt(target).files) == 0
}

// throughLink resolves a path, if the path or one of its parent directories is a relative link among the outputs.
func (all outputs) throughLink(name string) (target string, ok bool) {
	for at := name; lineage.Generated(at); at = path.Dir(at) {
		if o := all[at]; o != nil && o.Target != "" {
			return path.Join(path.Dir(at), o.Target, strings.TrimPrefix(name, at)), !path.IsAbs(o.Target)
		}
	}
	return "", false
}

// contentAt returns the files and links at or below a path.
func (all outputs) contentAt(name string) content {
	var files []lineage.File
	for at, o := range all {
		if o.Type != build.OutputDir && (at == name || strings.HasPrefix(at, name+"/")) {
			files = append(files, lineage.File{Path: at, Digest: lineage.Digest{SHA256: o.Digest}, Target: o.Target})
		}
	}
	return contentOf(name, files...)
}
