package jobfile

import (
	"slices"
	"strings"
	"unicode"

	"gavel/internal/base/lazyregexp"
)

// combination has one value for each variable of a matrix, in the file's order.
type combination []setting

type setting struct{ variable, value string }

// maxVariables limits the number of variables in a job's matrix. Few files can come near it: eight variables with two
// values each already make MaxJobs jobs.
const maxVariables = 16

// combinations returns the combinations of a job's matrix. A job without one has a single, empty combination.
func combinations(job *value) ([]combination, error) {
	matrix := job.byKey["matrix"]
	variables, err := matrix.table(`matrix = { os = ["linux", "darwin"] }`)
	if err != nil {
		return nil, err
	}
	if len(variables) > maxVariables {
		return nil, matrix.Wrong("has more than %d variables", maxVariables)
	}
	all := []combination{nil}
	for _, v := range variables {
		if len(all)*len(v.list()) > MaxJobs {
			return nil, matrix.Wrong("has more than %d combinations", MaxJobs)
		}
		values, err := valuesOf(v)
		if err != nil {
			return nil, err
		}
		var longer []combination
		for _, c := range all {
			for _, value := range values {
				longer = append(longer, append(slices.Clip(c), setting{v.key, value}))
			}
		}
		all = longer
	}
	if exclude := job.byKey["exclude"]; exclude != nil {
		return without(all, exclude)
	}
	return all, nil
}

func valuesOf(variable *value) (values []string, err error) {
	if !jobName.MatchString(variable.key) || len(variable.key) > maxNameBytes {
		return nil, variable.Wrong("is not a valid variable name: want at most %d letters, digits, _ and -", maxNameBytes)
	}
	for _, v := range variable.list() {
		text, err := v.single()
		switch {
		case err != nil:
			return nil, err
		case len(text) > maxNameBytes || strings.ContainsFunc(text, unicode.IsControl):
			return nil, v.Wrong("has an invalid value: want one line of at most %d bytes", maxNameBytes)
		case slices.Contains(values, text):
			return nil, v.Wrong("has %q twice", text)
		}
		values = append(values, text)
	}
	if len(values) == 0 {
		return nil, variable.Wrong("has no values")
	}
	return values, nil
}

// without returns the combinations that match no table of exclude.
func without(all []combination, exclude *value) ([]combination, error) {
	rest := slices.Clone(all)
	for _, table := range exclude.list() {
		parts, err := table.table(`exclude = [{ os = "darwin", arch = "386" }]`)
		if err != nil {
			return nil, err
		}
		matches := func(c combination) bool {
			return !slices.ContainsFunc(parts, func(v *value) bool { return len(v.parts) > 0 || !slices.Contains(c, setting{v.key, v.text}) })
		}
		if !slices.ContainsFunc(all, matches) {
			return nil, table.Wrong("matches no combination of the matrix")
		}
		if rest = slices.DeleteFunc(rest, matches); len(rest) == 0 {
			return nil, table.Wrong("excludes every combination of the matrix")
		}
	}
	return rest, nil
}

func (c combination) name(job string) string {
	for _, s := range c {
		job += "/" + s.value
	}
	return job
}

// placeholder matches {matrix.NAME}, and similar spellings from other CI systems, such as ${{ matrix.NAME }}.
var placeholder = lazyregexp.New(`\$?\{\{? *matrix\.([\w-]*) *\}\}?`)

// fill replaces each {matrix.NAME} in the text of a field.
func (c combination) fill(at place, text string) (_ string, err error) {
	if !strings.Contains(text, "matrix.") {
		return text, nil
	}
	text = placeholder.ReplaceAllStringFunc(text, func(found string) string {
		name := placeholder.FindStringSubmatch(found)[1]
		rest, exact := strings.CutPrefix(found, "{matrix."+name+"}") // a brace of the shell may follow
		i := slices.IndexFunc(c, func(s setting) bool { return s.variable == name })
		switch {
		case !exact:
			err = at.Wrong("has %.100s: write {matrix.%.100s}", found, name)
		case i < 0:
			err = at.Wrong("has %.100s, but the job's matrix has no such variable", found)
		default:
			return c[i].value + rest
		}
		return ""
	})
	return text, err
}
