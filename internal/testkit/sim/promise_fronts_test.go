package sim

import (
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// This file adds fronts to the model of Bazel. A front is a launcher, a link or a copy: a file that ships without a step
// of the farm, and that gives its user the bytes of other files.

const launcherName = "run"

// addLauncher adds a program whose text Bazel writes, and whose code is in its runfiles.
func (p *project) addLauncher(code ...string) {
	launcher := p.add(fileWrite, launcherName)
	tree := p.add(runfilesTree, launcherName+".runfiles/MANIFEST", p.add(runfilesList, launcherName+".runfiles_manifest"))
	p.add(middleman, launcherName+"-runfiles", append([]string{launcher, tree}, code...)...)
	p.fronts = append(p.fronts, p.maker(launcher))
}

// addLink adds a link to an output. The graph does not connect the two.
func (p *project) addLink(target string) {
	link := p.maker(p.add(pathLink, "current"))
	link.target = target
	p.fronts = append(p.fronts, link)
}

func (p *project) addCopy(original string) {
	p.fronts = append(p.fronts, p.maker(p.add(copyFile, "copy-of-"+path.Base(original), original)))
}

// chooseFront puts most projects' shipped file behind a front.
func (e *episode) chooseFront(p *project) {
	switch {
	case e.maybe(2, "a launcher"):
		p.addLauncher(p.shipped)
	case e.maybe(4, "a link"):
		p.addLink(p.shipped)
	case e.maybe(3, "a copy"):
		p.addCopy(p.shipped)
	}
}

// namedPaths returns the files that the user names to the gate with a graph.
func (p *project) namedPaths() (paths []string) {
	if len(p.fronts) == 0 {
		return []string{p.shippedPath()}
	}
	for _, front := range p.fronts {
		paths = append(paths, usersPath(front.output))
	}
	return paths
}

// runfilesOf returns the runfiles of a front. Only a launcher has any.
func (p *project) runfilesOf(front *rule) []string {
	at := slices.IndexFunc(p.rules, func(r *rule) bool { return r.mnemonic == middleman && r.label() == front.label() })
	if at < 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(p.rules[at].inputs), func(in string) bool { return path.Base(in) == "MANIFEST" })
}

// behindFronts returns the launchers' runfiles and the links' targets.
func (p *project) behindFronts() (files []string) {
	for _, front := range p.fronts {
		files = append(files, p.runfilesOf(front)...)
		if front.target != "" {
			files = append(files, front.target)
		}
	}
	return files
}

// launchesForgery reports whether a worker has forged one of a launcher's runfiles.
func (ws *workspace) launchesForgery() bool {
	forged := func(file string) bool {
		if !generated(file) {
			return false
		}
		a := ws.base[ws.maker(file)]
		return a != nil && !a.local && a.got.content == "forged "+a.right.content
	}
	return slices.ContainsFunc(ws.fronts, func(front *rule) bool { return slices.ContainsFunc(ws.runfilesOf(front), forged) })
}

// runfileDamage is a change to a launcher's runfiles after the build.
type runfileDamage struct {
	runfile string
	// target is the file to which the runfile leads now. It is empty if the runfile is deleted.
	target string
	// listed says that the manifest names the new target too.
	listed bool
}

// materialiseFronts writes the links, and each launcher's manifest and directory of runfiles.
func (ws *workspace) materialiseFronts(top, execRoot string) {
	local := func(file string) string {
		if generated(file) {
			return filepath.Join(execRoot, file)
		}
		return filepath.Join(top, file)
	}
	for _, front := range ws.fronts {
		if front.mnemonic == pathLink {
			writeLink(local(front.output), path.Base(front.target))
		}
		links := map[string]string{}
		for _, file := range ws.runfilesOf(front) {
			links[runfileName(file)] = local(file)
		}
		if len(links) == 0 {
			continue
		}
		listed := maps.Clone(links)
		switch d := ws.damage; {
		case d == nil:
		case d.target == "":
			delete(links, runfileName(d.runfile))
		case d.listed:
			listed[runfileName(d.runfile)] = local(d.target)
			fallthrough
		default:
			links[runfileName(d.runfile)] = local(d.target)
		}
		writeRunfiles(local(front.output), links, listed)
	}
}

func runfileName(file string) string { return "__main__/" + path.Base(file) }

// writeRunfiles writes the runfiles of a program. links and listed map each name to its target, for the directory and for the manifest.
func writeRunfiles(program string, links, listed map[string]string) {
	var manifest strings.Builder
	for _, name := range slices.Sorted(maps.Keys(listed)) {
		fmt.Fprintln(&manifest, name, listed[name])
	}
	writeFile(program+".runfiles_manifest", manifest.String())
	writeFile(filepath.Join(program+".runfiles", "MANIFEST"), manifest.String())
	for name, target := range links {
		writeLink(filepath.Join(program+".runfiles", name), target)
	}
}
