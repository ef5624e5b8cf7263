package jobfile

import (
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// shape is the type of a field's value in gavel.toml, such as a single value or a list of paths.
type shape int

const (
	one       shape = iota // a string or a number
	several                // a list, with one use of the flag for each value
	paths                  // a list of paths at which the job leaves something
	variables              // a table of NAME = VALUE
	yesOrNo
)

// field is a key of a job that stands for a flag of gavel submit.
type field struct {
	key, flag string
	shape     shape
}

var fields = []field{
	{"outputs", "output", paths}, {"reports", "report", paths},
	{"image", "image", one}, {"env", "env", variables}, {"lock", "lock", several}, {"fetch", "fetch", several}, {"warm", "warm", several},
	{"timeout", "timeout", one}, {"memory", "memory", one}, {"cpus", "cpus", one}, {"disk", "disk", one}, {"pids", "pids", one},
	{"pool", "pool", one}, {"validators", "validators", one}, {"verify", "verify", one}, {"vary", "vary", several}, {"on-unverified", "on-unverified", one},
	{"max-price", "max-price", one}, {"budget", "budget", one}, {"expect-time", "expect-time", one}, {"cache", "cache", yesOrNo},
}

// ownKeys are the keys of a job that do not correspond to a flag of gavel submit.
var ownKeys = []string{"command", "dir", "needs", "matrix", "exclude", "manual", "own-version"}

// alsoCalled maps key names that other CI systems use to the equivalent keys of gavel.toml.
var alsoCalled = map[string]string{
	"run": "command", "script": "command", "steps": "command", "cmd": "command", "artifacts": "outputs", "output": "outputs", "report": "reports", "locks": "lock",
	"depends": "needs", "depends_on": "needs", "dependencies": "needs", "variables": "env", "environment": "env", "container": "image", "working-directory": "dir",
	"paths": inputsKey, "sources": inputsKey, "srcs": inputsKey, "files": inputsKey, "changes": inputsKey,
}

func fieldOf(flag string) (field, bool) {
	at := slices.IndexFunc(fields, func(f field) bool { return f.flag == flag })
	if at < 0 {
		return field{}, false
	}
	return fields[at], true
}

// Flags returns the flags of gavel submit that a job can set.
func Flags() (flags []string) {
	for _, f := range fields {
		flags = append(flags, f.flag)
	}
	return flags
}

var flagInText = lazyregexp.New("`[^`]*`|\"[^\"]*\"|gavel [a-z]+ --|--[a-z][a-z-]*")

// SpellFields replaces the flags in a message with the corresponding keys of gavel.toml, such as "timeout" for
// --timeout. It leaves quoted text and commands unchanged. It is only for display, and is needed because released
// coordinators and workers name flags in their advice.
func SpellFields(message string) string {
	return flagInText.ReplaceAllStringFunc(message, func(word string) string {
		if f, ok := fieldOf(strings.TrimPrefix(word, "--")); ok {
			return `"` + f.key + `"`
		}
		return word
	})
}
