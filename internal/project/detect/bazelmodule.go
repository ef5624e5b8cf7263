package detect

import (
	"io/fs"
	"path"
	"strings"
)

// BazelRepository returns the name under which a Bazel workspace sees a module, such as rules_cc. It reads MODULE.bazel
// and the files that it includes. The name is empty if no bazel_dep makes the module visible, or if only Bazel can
// compute the name.
func BazelRepository(files fs.FS, module string) (name string, _ error) {
	t := &tree{files: files}
	queue := []string{"MODULE.bazel"}
	for i := 0; i < min(len(queue), maxStarlarkFiles); i++ { // the limit also ends a cycle
		readStarlark(t.text(queue[i]), map[string]literal{}, func(c call) {
			switch {
			case c.function == "include":
				label := append(c.plain, c.named["label"])[0].first()
				queue = append(queue, path.Join(".", strings.ReplaceAll(label, ":", "/")))
			case c.function == "bazel_dep" && c.named["name"].first() == module:
				renamed, ok := c.named["repo_name"]
				if !ok || len(renamed) == 1 && renamed[0] == "" {
					name = module
				} else if renamed != nil { // None hides the repository
					name = renamed.first()
				}
			}
		})
	}
	return name, t.err
}
