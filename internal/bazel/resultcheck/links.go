package resultcheck

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
)

// A link from declare_symlink has no content of its own. Whoever uses a shipped link gets the bytes behind it, so the gate follows it.

// addLink adds to the shipment a link that Bazel has made to an arbitrary path, and everything that the link points to.
func (s *Shipment) addLink(a *artifact) error {
	target, err := os.Readlink(s.disk.local(a.path))
	if err != nil {
		s.flaws = append(s.flaws, Finding{Kind: Outdated, Target: a.maker.target, Outputs: []string{a.path}, Why: "it is no link, as the graph says"})
		return nil
	}
	s.files = append(s.files, shipped{a, contentOf(a.path, lineage.File{Path: a.path, Target: target})})
	if sameText(a.maker.text.UnresolvedSymlinkTarget, target) && s.disk.isSystemPath(target) {
		s.systemLinks = append(s.systemLinks, a.path+" -> "+target)
		return nil
	}
	return s.follow(a, a.path, target)
}

// isSystemPath reports whether a path is absolute, and lies outside the workspace and Bazel's output directories, both as it is
// written and after its links are resolved.
func (d *disk) isSystemPath(name string) bool {
	if !filepath.IsAbs(name) || d.workspace == "" {
		return false
	}
	outputBase := filepath.Dir(filepath.Dir(d.execRoot))
	for _, at := range withRealPath(name) {
		_, generated := generatedPart(at)
		contains := func(dir string) bool { return isAtOrBelow(at, dir) }
		if generated || slices.ContainsFunc(append(withRealPath(d.workspace), outputBase), contains) {
			return false
		}
	}
	return true
}

// withRealPath returns a path, and also the path without links if the file exists.
func withRealPath(name string) []string {
	real, err := filepath.EvalSymlinks(name)
	if err != nil {
		return []string{filepath.Clean(name)}
	}
	return []string{filepath.Clean(name), real}
}

func isAtOrBelow(name, dir string) bool {
	return strings.HasPrefix(name+string(filepath.Separator), dir+string(filepath.Separator))
}

// followLinksIn follows the links that point out of a command's output. A link to a file needs no following, because
// its content has been read already.
func (s *Shipment) followLinksIn(a *artifact, c content) error {
	for _, f := range c.files {
		inside := !path.IsAbs(f.Target) && strings.HasPrefix(path.Join(path.Dir(f.Path), f.Target)+"/", a.path+"/")
		if f.Target == "" || inside {
			continue
		}
		if err := s.follow(a, f.Path, f.Target); err != nil {
			return err
		}
	}
	return nil
}

// follow adds the target of a link in an artifact to the shipment. A dangling link ships nothing, and a link to a
// source needs no step.
func (s *Shipment) follow(of *artifact, link, target string) error {
	behind := target
	if !filepath.IsAbs(target) {
		behind = filepath.Dir(s.disk.local(link)) + string(filepath.Separator) + target // Join would drop .. before it resolves links
	}
	real, err := filepath.EvalSymlinks(behind)
	if errors.Is(err, fs.ErrNotExist) {
		if name, generated := generatedPart(filepath.Clean(behind)); generated {
			if a := s.graph.artifactAt(name); a != nil && a.maker != nil {
				return s.addIfOnDisk(a)
			}
		}
		return nil
	}
	if err != nil {
		return fmt.Errorf("following %s: %w", link, err)
	}
	if _, generated := generatedPart(real); generated {
		s.addLinkTarget(link, real)
	} else if !s.disk.hasSourceAt(real) {
		why := "it leads to " + real + ", which is neither a source nor an output"
		s.flaws = append(s.flaws, Finding{Kind: Local, Target: of.maker.target, Outputs: []string{link}, Why: why, ownAction: true})
	}
	return nil
}

// addLinkTarget adds the outputs at a link's resolved path to the shipment, once.
func (s *Shipment) addLinkTarget(link, real string) {
	if s.followed[real] {
		return
	}
	s.followed[real] = true
	if err := s.addPath(real); err != nil {
		s.omit("behind the link %s: %v", link, err)
	}
}

// generatedPart returns the part of a local path that begins with bazel-out/.
func generatedPart(local string) (name string, generated bool) {
	slashed := filepath.ToSlash(local)
	at := strings.LastIndex(slashed, "/bazel-out/")
	return slashed[at+1:], at >= 0
}

// hasSourceAt reports whether a real path lies in the workspace, or in a repository that Bazel has fetched.
func (d *disk) hasSourceAt(real string) bool {
	roots := []string{d.workspace}
	for _, external := range d.candidatePaths(lineage.External) {
		repositories, _ := os.ReadDir(external) // a workspace may have none
		for _, r := range repositories {        // a local_repository is a link to a directory elsewhere
			roots = append(roots, filepath.Join(external, r.Name()))
		}
	}
	for _, root := range roots {
		if dir, err := filepath.EvalSymlinks(root); err == nil && root != "" && isAtOrBelow(real, dir) {
			return true
		}
	}
	return false
}
