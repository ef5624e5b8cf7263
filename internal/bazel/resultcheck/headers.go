package resultcheck

import (
	"context"
	"crypto/sha256"
	"path"
	"slices"
	"strings"

	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// Bazel does not compile a file again when a header changes that the file does not include. So a step may have an old header and still be
// today's. The compiler's list of included files tells which headers count. That list is an output of the step, and so it is confirmed too.

// maxListBytes limits a compiler's list of included files.
const maxListBytes = 16 << 20

// pendingHeaders is a derivation with inputs that may be outdated. It waits for the compiler's list of included files, which
// tells whether the step used them.
type pendingHeaders struct {
	*derivation
	output string
	old    []content
}

// headerListOf returns the output in which a compiler lists the files that it has read, or nil.
func headerListOf(s *gather.Step) *build.Output {
	at := slices.IndexFunc(s.Result.Outputs, func(o build.Output) bool {
		return o.Type == build.OutputFile && path.Ext(o.Path) == ".d" && o.Size <= maxListBytes
	})
	if at < 0 {
		return nil
	}
	return &s.Result.Outputs[at]
}

// readHeaders fetches the compilers' lists of included files for the derivations in g.unread. Each possibly outdated
// input that a command really used must then match the current workspace.
func (g *graphWalk) readHeaders(ctx context.Context) {
	waiting := g.unread
	g.unread = nil
	var wanted []lineage.Digest
	for _, d := range waiting {
		if list := headerListOf(d.step); list != nil {
			wanted = append(wanted, lineage.Digest{SHA256: list.Digest, SizeBytes: int64(list.Size)})
		}
	}
	var lists map[lineage.Sum][]byte
	if len(wanted) > 0 {
		lists = g.Read(ctx, wanted)
	}
	for _, d := range waiting {
		used := setOf(d.step.Recipe.Argv) // without a list, only the command tells
		if list := headerListOf(d.step); list != nil {
			text := lists[list.Digest]
			if sha256.Sum256(text) != list.Digest {
				d.need(unknownNode("%s may be built from an old header, and the farm does not give the compiler's list of headers: run bazel clean, and build again", d.output))
				continue
			}
			used = setOf(listedFiles(string(text)))
		}
		for _, c := range d.old {
			if slices.ContainsFunc(c.files, func(f lineage.File) bool { return used[f.Path] }) {
				d.need(g.input(c, inputMode{}))
			}
		}
	}
}

func setOf(list []string) map[string]bool {
	set := make(map[string]bool, len(list))
	for _, s := range list {
		set[s] = true
	}
	return set
}

// listedFiles returns the paths in a Makefile dependency rule, as a compiler's -MD option writes it.
func listedFiles(rule string) (paths []string) {
	const space = "\x00" // in a path
	rule = strings.NewReplacer("\\\n", " ", "\\\r\n", " ", `\ `, space, `\#`, "#", "$$", "$").Replace(rule)
	for word := range strings.FieldsSeq(rule) {
		paths = append(paths, path.Clean(strings.ReplaceAll(word, space, " ")))
	}
	return paths
}
