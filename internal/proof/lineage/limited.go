package lineage

import (
	"slices"
	"strings"

	"gavel/verify/attest"
)

// LimitsVariable is the environment variable with which gavel run marks the action of a job that has inputs or
// git = false.
const LimitsVariable = "GAVEL_JOB_LIMITS"

// The value of LimitsVariable lists these words, with commas between them.
const (
	LimitInputs = "inputs"
	LimitGit    = "git"
)

// DescribeVariable is the environment variable that holds the output of git describe. It serves builds whose image has
// no git, or whose inputs have no .git.
const DescribeVariable = "GAVEL_GIT_DESCRIBE"

// Variable returns the value of one of the action's variables, or "".
func (r *Recipe) Variable(name string) string {
	if at := slices.IndexFunc(r.Env, func(v attest.EnvVar) bool { return v.Name == name }); at >= 0 {
		return r.Env[at].Value
	}
	return ""
}

// MayBeJob reports whether the action has one of the variables that gavel run gives each job in a clone.
func (r *Recipe) MayBeJob() bool {
	return r.Variable(LimitsVariable)+r.Variable(DescribeVariable) != ""
}

// ImageConfig returns the digest of the configuration of the action's image, if it has an image.
func (r *Recipe) ImageConfig() (Sum, bool) {
	hash, isImage := strings.CutPrefix(r.Root, "sha256:")
	d, err := digestOf([]byte(hash), 0)
	return d.SHA256, isImage && err == nil
}
