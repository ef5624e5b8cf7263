package resultcheck

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
)

// Bazel spells a target's label in several ways. Its events have the canonical name of a repository, such as @@rules_cc+. Its graph
// has that name or the one that users type, such as @rules_cc. Users also type labels relative to their directory.

// plainLabel returns one spelling for the labels //app, //app:app, @//app:app and @@//app:app, and one for @lib//:lib and @@lib.
func plainLabel(label string) string {
	if rest, inRepository := strings.CutPrefix(label, "@"); inRepository {
		repository, name, found := strings.Cut(strings.TrimPrefix(rest, "@"), "//")
		if !found {
			name = ":" + repository
		}
		label = "//" + name
		if repository != "" {
			label = "@" + repository + label
		}
	}
	if strings.Contains(label, "//") && !strings.Contains(label, ":") {
		label += ":" + path.Base(label)
	}
	return label
}

// addTarget records the target of an action. checksum is that of the action's configuration.
func (g *Graph) addTarget(a *action, checksum string) {
	t := g.targets[a.target]
	if t == nil {
		t = &target{label: a.target, configurations: map[string]bool{}}
		g.targets[a.target] = t
	}
	if len(a.aspects) == 0 && checksum != "" {
		t.configurations[checksum] = true
	}
	_, inRepository, _ := strings.Cut(a.target, "//")
	if repository, _ := splitRepository(shortPath(a.outputs[0].path)); repository != "" && strings.HasPrefix(a.target, "@") {
		g.targets["@"+repository+"//"+inRepository] = t
	}
}

// splitRepository splits a path without bazel-out/CONFIGURATION/bin into the canonical name of its repository and the rest. The
// name of the main repository is empty.
func splitRepository(short string) (repository, rest string) {
	rest, external := strings.CutPrefix(short, lineage.External)
	if external {
		repository, rest, _ = strings.Cut(rest, "/")
	}
	return repository, rest
}

// labelOf returns the graph's spelling of an absolute label.
func (g *Graph) labelOf(label string) string {
	label = plainLabel(label)
	if t := g.targets[label]; t != nil {
		return t.label
	}
	return label
}

// sameAspectAs returns a test for the other spellings of an aspect's name, which begins with the label of its file.
func sameAspectAs(name string) func(string) bool {
	_, want, _ := strings.Cut(name, "//")
	return func(other string) bool {
		_, got, _ := strings.Cut(other, "//")
		return got == want
	}
}

// CheckAccepted returns an error unless a label names exactly one target.
func CheckAccepted(label string) error {
	name := label[strings.LastIndexAny(label, ":/")+1:]
	pattern := name == "..." || name == "*" || strings.HasSuffix(label, ":all") || strings.HasSuffix(label, ":all-targets")
	if name == "" || pattern || strings.HasPrefix(label, "-") {
		return fmt.Errorf("%q cannot be accepted: name one target, such as //app:stamp", label)
	}
	return nil
}

// packageOf returns the path of a directory within its workspace, or "" for the top and for any other directory.
func packageOf(workspace, dir string) string {
	absolute, err := filepath.Abs(dir)
	if err != nil {
		return ""
	}
	rel, err := filepath.Rel(workspace, absolute)
	if err != nil || rel == "." || !filepath.IsLocal(rel) {
		return ""
	}
	return filepath.ToSlash(rel)
}

// resolve returns the graph's spelling of a label that a user has typed in the directory dir of the workspace.
func (g *Graph) resolve(typed, dir string) string {
	candidates := absoluteLabels(typed, dir)
	for _, label := range candidates {
		if t := g.targets[label]; t != nil {
			return t.label
		}
	}
	if found := g.byModuleName(candidates[0]); len(found) == 1 {
		return found[0]
	}
	return candidates[0]
}

// absoluteLabels returns the labels that a typed one may mean, in the order in which Bazel tries them. So a/b is //a/b:b if a/b is a
// package, and otherwise //a:b or //:a/b.
func absoluteLabels(typed, dir string) []string {
	if strings.HasPrefix(typed, "@") || strings.HasPrefix(typed, "//") {
		return []string{plainLabel(typed)}
	}
	if pkg, name, found := strings.Cut(typed, ":"); found {
		return []string{"//" + path.Join(dir, pkg) + ":" + name}
	}
	whole := path.Join(dir, typed)
	labels := []string{plainLabel("//" + whole)}
	for at := len(whole) - 1; at > 0; at-- {
		if whole[at] == '/' {
			labels = append(labels, "//"+whole[:at]+":"+whole[at+1:])
		}
	}
	return append(labels, "//:"+whole)
}

// byModuleName returns the graph's labels that differ from a typed one only in the canonical name of the repository.
func (g *Graph) byModuleName(typed string) (found []string) {
	repository, name, _ := strings.Cut(typed, "//")
	for label, t := range g.targets {
		canonical, other, _ := strings.Cut(label, "//")
		if other == name && repository != "" && "@"+apparentName(strings.TrimPrefix(canonical, "@")) == repository {
			found = append(found, t.label)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(found)))
}

// apparentName returns the usual name of a repository. A module's canonical name is NAME+ or NAME+VERSION, and that of an extension's
// repository is MODULE+VERSION+EXTENSION+NAME. Bazel 7 has a tilde in place of the plus.
func apparentName(canonical string) string {
	parts := strings.Split(strings.ReplaceAll(canonical, "~", "+"), "+")
	if len(parts) > 2 {
		return parts[len(parts)-1]
	}
	return parts[0]
}
