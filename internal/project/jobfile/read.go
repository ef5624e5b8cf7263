package jobfile

import (
	"cmp"
	"errors"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/pelletier/go-toml/v2/unstable"

	"gavel/internal/base/lazyregexp"
)

var (
	jobName      = lazyregexp.New(`^[A-Za-z0-9_][A-Za-z0-9_-]*$`)
	drive        = lazyregexp.New(`^[A-Za-z]:`)
	shellCommand = []string{"sh", "-ec"}
)

// Read returns the jobs of a file's content, in the file's order. It does not look into the table [release].
func Read(raw []byte) ([]*Job, error) {
	top, err := parse(raw)
	if err != nil {
		return nil, err
	}
	return readJobs(top)
}

// ImageSource returns the usual spelling of an image's address in a registry, or false. It is ociimage.Source. That
// package links the sandbox, which the offline check of a file must not.
type ImageSource func(address string) (string, bool)

// ReadRelease is Read, and also returns the table [release], or nil.
func ReadRelease(raw []byte, source ImageSource) ([]*Job, *Release, error) {
	top, err := parse(raw)
	if err != nil {
		return nil, nil, err
	}
	jobs, err := readJobs(top)
	if err != nil {
		return nil, nil, err
	}
	release, err := readRelease(top.byKey["release"], jobs, source)
	if err != nil {
		return nil, nil, err
	}
	return jobs, release, nil
}

func readJobs(top *value) ([]*Job, error) {
	r := &reader{}
	tables, err := r.top(top)
	if err != nil {
		return nil, err
	}
	var jobs []*Job
	for _, table := range tables {
		if err := checkJob(table); err != nil {
			return nil, err
		}
		all, err := combinations(table)
		if err != nil {
			return nil, err
		}
		if len(jobs)+len(all) > MaxJobs {
			return nil, table.Wrong("exceeds the limit: a file may have at most %d jobs", MaxJobs)
		}
		for _, r.combination = range all {
			j, err := r.job(table)
			if err != nil {
				return nil, err
			}
			jobs = append(jobs, j)
		}
	}
	if err := link(jobs); err != nil {
		return nil, err
	}
	return jobs, nil
}

// reader turns tables into jobs.
type reader struct {
	defaults      *value
	combination   combination // of the job that is read
	values, bytes int         // of all jobs so far
}

// top checks the top of the file, and returns the tables of the jobs.
func (r *reader) top(top *value) ([]*value, error) {
	for _, v := range top.parts {
		switch {
		case v.key == "jobs" || v.key == "defaults" || v.key == "release" && v.byKey["command"] == nil:
		case slices.Contains(keys(true), v.key):
			return nil, v.Wrong("belongs below [jobs.NAME] or [defaults]")
		case v.byKey["command"] != nil:
			return nil, v.Wrong("is unknown: write [jobs.%s]", v.field)
		default:
			return nil, v.Wrong("is unknown%s", advice(v.key, []string{"jobs", "defaults", "release"}))
		}
	}
	r.defaults = cmp.Or(top.byKey["defaults"], &value{kind: unstable.Table})
	if err := checkKeys(r.defaults, false); err != nil {
		return nil, err
	}
	tables, err := top.byKey["jobs"].table("[jobs.build]")
	if err == nil && len(tables) == 0 {
		err = errors.New("it is empty or has no job: a job begins with a line such as [jobs.build]")
	}
	return tables, err
}

// Keys returns the keys of a job's table, and those of the table [release].
func Keys() (ofJob, ofRelease []string) { return keys(true), slices.Clone(releaseKeys) }

// keys returns the keys of a job, or those of the defaults.
func keys(ofJob bool) (all []string) {
	if ofJob {
		all = slices.Clone(ownKeys)
	}
	for _, f := range fields {
		if ofJob || f.shape != paths {
			all = append(all, f.key)
		}
	}
	return append(all, inputsKey, gitKey)
}

func checkKeys(table *value, ofJob bool) error {
	parts, err := table.table("[defaults] or [jobs.build]")
	known := keys(ofJob)
	for _, v := range parts {
		switch {
		case slices.Contains(known, v.key):
		case slices.Contains(keys(true), v.key):
			return v.Wrong("cannot be a default: put it below [jobs.NAME]")
		case slices.Contains(known, alsoCalled[v.key]):
			return v.Wrong("is unknown; did you mean %s?", alsoCalled[v.key])
		case v.byKey["command"] != nil:
			return v.Wrong("is unknown: a job's name must not contain a dot")
		default:
			return v.Wrong("is unknown%s", advice(v.key, known))
		}
	}
	return err
}

func checkJob(table *value) error {
	if !jobName.MatchString(table.key) || len(table.key) > maxNameBytes {
		return table.Wrong("is not a valid job name: want at most %d letters, digits, _ and -", maxNameBytes)
	}
	if err := checkKeys(table, true); err != nil {
		return err
	}
	if table.byKey["command"] == nil {
		return table.Wrong(`has no command: add a line such as command = "make"`)
	}
	return nil
}

func (r *reader) job(table *value) (j *Job, err error) {
	j = &Job{Name: r.combination.name(table.key), Dir: ".", at: table.place}
	if j.Command, err = r.command(table.byKey["command"]); err != nil {
		return nil, err
	}
	if v := table.byKey["dir"]; v != nil {
		j.dirAt = v.place
		if j.Dir, err = r.path(v); err != nil {
			return nil, err
		}
	}
	if v := table.byKey["own-version"]; v != nil {
		if j.OwnVersion, err = v.boolean(); err != nil {
			return nil, err
		}
	}
	if v := table.byKey["manual"]; v != nil {
		if j.Manual, err = v.boolean(); err != nil {
			return nil, err
		}
	}
	if j.needs, err = r.options(field{shape: several}, table.byKey["needs"]); err != nil {
		return nil, err
	}
	for _, f := range fields {
		options, err := r.field(f, table)
		if err != nil {
			return nil, err
		}
		j.Options = append(j.Options, options...)
	}
	return j, r.readScope(j, table)
}

// command reads a line for the shell, or a program with its arguments.
func (r *reader) command(v *value) (words []string, err error) {
	for _, part := range v.list() {
		word, err := r.text(part)
		if err != nil {
			return nil, err
		}
		words = append(words, word)
	}
	switch {
	case len(words) == 0 || strings.TrimSpace(words[0]) == "":
		return nil, v.Wrong("is empty")
	case v.kind != unstable.Array:
		return slices.Concat(shellCommand, words), nil
	case len(strings.Fields(words[0])) > 1 && !strings.Contains(strings.Fields(words[0])[0], "/"):
		return nil, v.Wrong(`is a list, so %.100q would be the name of one program. For a shell command, write one string; put several lines between """`, words[0])
	}
	return words, nil
}

// field returns the options for the field f of a job's table, or those of [defaults] if the job does not set it.
// Environment variables are merged from both.
func (r *reader) field(f field, table *value) ([]Option, error) {
	own, err := r.options(f, table.byKey[f.key])
	rival := map[string]string{"verify": "validators", "validators": "verify"}[f.key] // submit takes only one of them
	if err != nil || table.byKey[f.key] != nil && f.shape != variables || table.byKey[rival] != nil {
		return own, err
	}
	inherited, err := r.options(f, r.defaults.byKey[f.key])
	if v := table.byKey[f.key]; v != nil {
		inherited = slices.DeleteFunc(inherited, func(o Option) bool {
			name, _, _ := strings.Cut(o.Value, "=")
			return v.byKey[name] != nil
		})
	}
	return append(inherited, own...), err
}

func (r *reader) options(f field, v *value) (options []Option, err error) {
	if v == nil {
		return nil, nil
	}
	parts := []*value{v}
	switch f.shape {
	case several, paths:
		if parts = v.list(); len(parts) == 0 && f.flag == "lock" {
			return []Option{{f.flag, "none", v.place, v.place}}, nil
		}
	case variables:
		parts, err = v.table(`env = { CC = "gcc" }`)
	case yesOrNo:
		_, err = v.boolean()
	}
	if err != nil {
		return nil, err
	}
	read := r.text
	if f.shape == paths {
		read = r.path
	}
	for _, part := range parts {
		text, err := read(part)
		switch {
		case err != nil:
			return nil, err
		case f.shape == variables && (part.key == "" || strings.ContainsAny(part.key, "=\x00")):
			return nil, part.Wrong("is not a valid variable name")
		case f.shape == variables:
			text = part.key + "=" + text
		case text == "":
			return nil, part.Wrong("is empty: give it a value, or leave it out")
		}
		options = append(options, Option{f.flag, text, part.place, v.place})
	}
	return options, nil
}

// text returns a value as text, with each {matrix.NAME} replaced.
func (r *reader) text(v *value) (string, error) {
	text, err := v.single()
	if err == nil {
		text, err = r.combination.fill(v.place, text)
	}
	if r.values, r.bytes = r.values+1, r.bytes+len(v.key)+len(text); r.values > maxValues || r.bytes > maxTextBytes {
		return "", v.Wrong("exceeds the limit: all jobs together may have at most %d values and %d MiB", maxValues, maxTextBytes>>20)
	}
	return text, err
}

// path returns a clean path inside the project.
func (r *reader) path(v *value) (string, error) {
	text, err := r.text(v)
	clean := path.Clean(text)
	switch {
	case err != nil:
		return "", err
	case strings.Contains(text, `\`) || strings.ContainsFunc(text, unicode.IsControl):
		return "", v.Wrong("has a backslash or a control character in %.100q: write / between directories", text)
	case text != strings.TrimSpace(text):
		return "", v.Wrong("has a space at the start or end of %.100q", text)
	case text == "" || path.IsAbs(clean) || drive.MatchString(clean) || strings.HasPrefix(clean+"/", "../"):
		return "", v.Wrong("must be a path inside the project, not %.100q", text)
	case strings.Contains(strings.ToLower("/"+clean+"/"), "/.git/"):
		return "", v.Wrong("must not be in .git")
	case strings.Contains(text, "*"):
		return "", v.Wrong("has the pattern %.100q, but * is not expanded: name the file, or the directory that it is in", text)
	}
	return clean, nil
}
