package jobfile

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

var (
	nameField  = lazyregexp.New(`\{[^{}]*\}`)
	nameFields = []string{"{name}", "{stem}", "{ext}", "{path}", "{job}", "{tag}"}
	// unsafeInName matches the characters that the release pages of GitHub and GitLab change or refuse in a file name.
	unsafeInName = lazyregexp.New(`[^A-Za-z0-9._+-]+`)
	// extension matches a file name's extension, including the .tar of a compressed archive. It does not match the end of a
	// version such as 1.2.
	extension = lazyregexp.New(`(\.tar)?\.[A-Za-z][A-Za-z0-9]*$`)
)

// checkNames refuses a pattern with an unknown field, or with a directory.
func checkNames(pattern string) error {
	for _, field := range nameField.FindAllString(pattern, -1) {
		if !slices.Contains(nameFields, field) {
			return fmt.Errorf("%.100q is unknown%s", field, advice(field, nameFields))
		}
	}
	if rest := nameField.ReplaceAllString(pattern, ""); rest == pattern || strings.ContainsAny(rest, `/\{}`) {
		return fmt.Errorf(`%.100q is not a pattern of names without a directory, such as "{stem}-{tag}-{job}{ext}"`, pattern)
	}
	return nil
}

// Place returns the path in the release's folder of a job's output. p is its path in the job's directory.
func (r *Release) Place(tag string, j *Job, p string) string {
	p = path.Join(j.Dir, p)
	if !r.Flat {
		return p
	}
	name := path.Base(p)
	ext := extension.FindString(name[1:]) // .profile has none
	filled := strings.NewReplacer("{name}", name, "{stem}", strings.TrimSuffix(name, ext), "{ext}", ext, "{path}", p, "{job}", j.Name, "{tag}", tag).Replace(cmp.Or(r.Names, "{name}"))
	if filled = unsafeInName.ReplaceAllString(filled, "-"); filled == "" {
		return "_"
	} else if filled[0] == '.' || filled[0] == '-' {
		filled = "_" + filled[1:]
	}
	return strings.TrimRight(filled, ".")
}
