package check

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// maxDifferences limits how many differences are listed for one job.
const maxDifferences = 6

// comparison lists how a build's action differs from the commit's action. The list only explains a mismatch to the user. The
// check itself compares the two actions' digests.
type comparison struct {
	other string        // what messages call the expected side, such as "the commit"
	blobs lineage.Blobs // the blobs of both actions
	found []string
	git   []string // differences in .git; listed last, because any change to a commit changes its .git too
}

// Differences describes how the action `got` differs from the commit's action `want`. blobs has both. The result has at
// least one sentence.
func Differences(want, got lineage.Sum, blobs lineage.Blobs) []string {
	a, err := blobs.Recipe(got)
	w, unread := blobs.Recipe(want)
	if err = cmp.Or(err, unread); err != nil {
		return []string{fmt.Sprintf("its action differs from the commit's, and cannot be read: %v", err)}
	}
	if a.LacksCommand() {
		return []string{"its command is withheld, so it cannot be the commit's"}
	}
	c := &comparison{other: "the commit", blobs: blobs}
	if !slices.Equal(a.Argv, w.Argv) {
		c.add("its command is %s, but the commit's is %s", CommandLine(a.Argv), CommandLine(w.Argv))
	}
	c.directory("", a.InputRoot.SHA256, w.InputRoot.SHA256)
	c.named("variable", variables(a), variables(w))
	c.named("package", packages(a), packages(w))
	c.named("setting", settings(a), settings(w))
	all := append(c.found, c.git[:min(len(c.git), 1)]...)
	switch {
	case len(all) == 0:
		return []string{fmt.Sprintf("its action is sha256:%x, not sha256:%x: the inputs differ in their timestamps or their encoding", got, want)}
	case len(all) > maxDifferences:
		return append(all[:maxDifferences], "there are more differences")
	}
	return all
}

func (c *comparison) add(format string, args ...any) {
	c.found = append(c.found, fmt.Sprintf(format, args...))
}

// named compares two maps, and records each key that is extra, missing or different in `got`. `noun` is what messages call a key.
func (c *comparison) named(noun string, got, want map[string]string) {
	both := maps.Clone(got)
	maps.Copy(both, want)
	for _, name := range slices.Sorted(maps.Keys(both)) {
		list := &c.found
		if noun == "input" && strings.Contains("/"+name+"/", "/.git/") {
			list = &c.git
		}
		is, has := got[name]
		should, wanted := want[name]
		what := fmt.Sprintf("the %s %.400q", noun, name)
		switch {
		case len(*list) > maxDifferences:
		case !wanted:
			*list = append(*list, fmt.Sprintf("it has %s (%s), which %s does not have", what, is, c.other))
		case !has:
			*list = append(*list, fmt.Sprintf("it lacks %s", what))
		case is != should:
			*list = append(*list, fmt.Sprintf("%s is %s, but %s's is %s", what, is, c.other, should))
		}
	}
}

func variables(a *lineage.Recipe) map[string]string {
	all := map[string]string{}
	for _, v := range a.Env {
		all[v.Name] = fmt.Sprintf("%.400q", v.Value)
	}
	return all
}

func packages(a *lineage.Recipe) map[string]string {
	all := map[string]string{}
	for _, d := range a.Packages {
		all[d.URL] = strings.TrimSpace(fmt.Sprintf("%s sha256:%x", all[d.URL], d.Digest.SHA256))
	}
	return all
}

func settings(a *lineage.Recipe) map[string]string {
	all := map[string]string{}
	for name, value := range map[string]any{
		"outputs": a.Outputs, "reports": a.Reports, "timeout": a.TimeoutMillis, "memory": a.Limits.MemoryBytes, "cpus": a.Limits.CPUMillis,
		"disk": a.Limits.DiskBytes, "pids": a.Limits.Pids, "on disk": a.OnDisk, "working directory": a.WorkDir, "test": a.Test, "source": a.Source, "release": a.Salt, "image": a.Root,
	} {
		all[name] = fmt.Sprintf("%.400q", fmt.Sprint(value))
	}
	return all
}

// directory compares two directories recursively. It enters only subdirectories that both have, so the commit's size bounds
// the work, however large the proof's tree is.
func (c *comparison) directory(prefix string, got, want lineage.Sum) {
	if got == want || len(c.found) > maxDifferences {
		return
	}
	is, isBelow, err := c.list(prefix, got)
	if err != nil {
		c.add("its directory %q differs from the commit's, and cannot be listed: %v", "/"+prefix, err)
		return
	}
	should, shouldBelow, _ := c.list(prefix, want) // cannot fail: the recipe made this directory
	c.named("input", is, should)
	for _, p := range slices.Sorted(maps.Keys(shouldBelow)) {
		if below, ok := isBelow[p]; ok {
			c.directory(p+"/", below, shouldBelow[p])
		}
	}
}

// list returns a description of each entry in a directory, and the digest of each subdirectory. Both maps are keyed by path.
func (c *comparison) list(prefix string, sum lineage.Sum) (entries map[string]string, below map[string]lineage.Sum, _ error) {
	d, err := c.blobs.Directory(lineage.Digest{SHA256: sum})
	if err != nil {
		return nil, nil, err
	}
	entries, below = map[string]string{}, map[string]lineage.Sum{}
	for _, f := range d.Files {
		entries[prefix+f.Path] = describeFile(f.SHA256, f.Executable, f.Target)
	}
	for _, sub := range d.Directories {
		entries[prefix+sub.Path], below[prefix+sub.Path] = "a directory", sub.SHA256
	}
	return entries, below, nil
}

func describeFile(sum lineage.Sum, executable bool, target string) string {
	switch {
	case target != "":
		return fmt.Sprintf("a link to %.400q", target)
	case executable:
		return fmt.Sprintf("the executable file sha256:%x", sum)
	}
	return fmt.Sprintf("the file sha256:%x", sum)
}

// DifferingOutputs lists how the outputs of a result differ from those of a release. dir is their directory.
func DifferingOutputs(dir string, got, released *build.Manifest) []string {
	describe := func(m *build.Manifest) map[string]string {
		all := map[string]string{}
		for _, o := range m.Outputs {
			all[path.Join(dir, o.Path)] = "a directory"
			if o.Type != build.OutputDir {
				all[path.Join(dir, o.Path)] = describeFile(o.Digest, o.Executable, o.Target)
			}
		}
		return all
	}
	c := &comparison{other: "the release"}
	c.named("output", describe(got), describe(released))
	return c.found
}
