package e2e

import "slices"

// canary names a place that gets a unique string.
type canary string

// Nobody else may read these.
const (
	ignoredEnv     canary = "a .env that git ignores"
	untrackedEnv   canary = "an untracked .env.local"
	npmToken       canary = "an untracked .npmrc"
	sshKey         canary = "an untracked key of SSH"
	imageEnv       canary = "a .env in an image's directory"
	stash          canary = "the stash"
	reflog         canary = "the reflog"
	droppedCommit  canary = "a dropped commit"
	gitConfig      canary = "git's configuration"
	environment    canary = "the owner's environment"
	workerHome     canary = "a worker's home"
	workerVariable canary = "a worker's environment"
	workerKeys     canary = "the workers' keys"
	farmKeys       canary = "the farm's other keys"
)

// Some readers are meant to get these. A search that misses one of them is blind, so they must be found.
const (
	withheldCommand canary = "a withheld command"
	otherCommand    canary = "the command of another project"
	otherFile       canary = "the name of a file of another project"
	otherOutput     canary = "the name of an output of another project"
	releaseSource   canary = "a source of gavel release"
	runSource       canary = "a source of gavel run"
	submitSource    canary = "a source of gavel submit"
	bazelSource     canary = "a source of gavel bazel"
	imageFile       canary = "a file of an image"
	openCommand     canary = "a command whose proof is published"
)

var canaries = []canary{
	ignoredEnv, untrackedEnv, npmToken, sshKey, imageEnv, stash, reflog, droppedCommit, gitConfig, environment,
	workerHome, workerVariable, workerKeys, farmKeys,
	withheldCommand, otherCommand, otherFile, otherOutput, releaseSource, runSource, submitSource, bazelSource, imageFile, openCommand,
}

// reader names somebody who is not the owner.
type reader string

const (
	anyWorker    reader = "a worker"
	builds       reader = "a build"
	otherAccount reader = "another account"
	localUser    reader = "another local user"
	public       reader = "the public"
)

var readers = []reader{anyWorker, builds, otherAccount, localUser, public}

// meantFor returns all that a reader must find with default settings.
func meantFor(r reader, private bool) []canary {
	inputs := []canary{otherCommand, otherFile, otherOutput, releaseSource, runSource, submitSource, bazelSource, imageFile, openCommand}
	published := []canary{openCommand}
	if !private {
		published = append(published, otherOutput) // the log names all outputs
	}
	return map[reader][]canary{
		anyWorker:    inputs,
		builds:       append(inputs, withheldCommand),
		otherAccount: {imageFile, otherOutput}, // a member reads the log
		localUser:    published,
		public:       published,
	}[r]
}

// mayFind reports whether a reader may find a canary with default settings. A worker reads the command that it runs, but
// need not store it.
func mayFind(r reader, c canary, private bool) bool {
	return slices.Contains(meantFor(r, private), c) || r == anyWorker && c == withheldCommand
}
