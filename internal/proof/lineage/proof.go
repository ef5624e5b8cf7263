package lineage

import "gavel/raftfsm/build"

// Sum is a SHA-256.
type Sum = [32]byte

// Alone is the row number of an action that ran as its own build, and not as a row of a shift (a batch of actions).
const Alone = -1

// Step names one action that ran. Some builds, called shifts, run many actions. Row is the action's index in such a
// build, and is Alone if the build has only one action.
type Step struct {
	Build build.ID
	Row   int
}

// Proof is all that a reader needs to follow a file back to its sources. It lists no edges,
// because the reader finds them by the digests of inputs and outputs.
type Proof struct {
	File Sum
	// Genesis and Status are the contents of the farm's genesis file and status list, as in a dossier.
	Genesis, Status []byte
	// Commit is the hex id of the commit from which the sources come, according to the proof's author. It may be "".
	Commit string
	// Provenance is the cluster's SLSA provenance of File as a bundle, or empty.
	Provenance []byte
	Builds     []Build
	// Blobs are the encoded actions, commands and directories of all steps that are not refuted. A file lacks the
	// commands that are withheld. The image of a job's step has its configuration here too.
	//
	// A step may be one of many actions in a build. If the workers of that build revealed no digest for each action, Blobs
	// also has the enclosing build's action, command, input root and list of actions.
	Blobs [][]byte
	// Release is nil unless the proof is for all outputs of a release. File is then zero.
	Release *Release
}

// Release contains the claims of a proof's author about a release. A checker trusts none of them: it computes each
// job's action from a clone, and compares the digests.
type Release struct {
	Recipe uint8 // the version of the function that made the actions
	Tag    string
	Jobs   []Job    // sorted by name
	Images [][]byte // the configurations of the jobs' images, ascending
	// Run is the record of the CI job that ordered the builds, or empty. The log has its digest.
	Run []byte

	// The fields below are empty for recipe 1.

	// Manifests are the registry manifests that link the addresses in the commit's list of images to the pinned images.
	// They are sorted.
	Manifests [][]byte
	// Attached lists the extra files that gavel release wrote into the release's folder, apart from the outputs, the list
	// of checksums and the proof. They are sorted by name.
	Attached []Attached
}

// Attached identifies an extra file in a release's folder. See Release.Attached.
type Attached struct {
	Name   string
	SHA256 Sum
}

// Job names the build of one job of a release.
type Job struct {
	Name  string
	Build build.ID
}

// Build contains the evidence for one build, and the build's actions that are part of the proof.
type Build struct {
	ID build.ID
	// The fields of this group hold the files of the build's saved evidence. Ends says how each action ended in a build
	// with many actions. It is empty unless one of those actions failed.
	Summary, Transcript, Manifest, Ends []byte
	Provenances                         [][]byte
	Actions                             []Action
}

// Action is one step of a proof.
type Action struct {
	Row int
	// Digest is the digest of the step's REAPI Action, which is in Proof.Blobs. In a build with many actions, the workers
	// reveal a separate digest for each action and its outputs. That proves which outputs belong to this action.
	Digest Sum
	// Refuted is the manifest of a result that a worker gave for this action, and that the farm refuted. It is empty if the
	// step represents the result that the farm delivered.
	Refuted []byte
	// Answer is a signature by which the worker vouched for the refuted result (the field Refuted), if it gave that result
	// directly to a client. It is empty if the worker committed to the result instead, because the build's transcript then
	// proves who gave it.
	Answer []byte
}
