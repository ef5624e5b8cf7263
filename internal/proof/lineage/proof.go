package lineage

import "gavel/raftfsm/build"

// Sum is a SHA-256.
type Sum = [32]byte

// Alone is the row of an action that was a build by itself.
const Alone = -1

// Step names one action that ran: a build, or a row of a shift.
type Step struct {
	Build build.ID
	Row   int
}

// Proof is all that a reader needs to follow a file back to its sources. It lists no edges,
// because the reader finds them by the digests of inputs and outputs.
type Proof struct {
	File Sum
	// Genesis and Status are the files of those names in a dossier.
	Genesis, Status []byte
	// Commit is the commit that the prover says the sources are from, in hex, or "".
	Commit string
	// Provenance is the cluster's SLSA provenance of File as a bundle, or empty.
	Provenance []byte
	Builds     []Build
	// Blobs are the actions, commands and directories of the steps that are not refuted. A shift without row
	// digests adds its own action, its command, its input root and its list of rows.
	Blobs [][]byte
	// Release is nil unless the proof is for all outputs of a release. File is then zero.
	Release *Release
}

// Release is what the prover says about a release. A checker believes none of it: it computes each job's action from
// a clone, and compares digests.
type Release struct {
	Recipe uint8 // the version of the function that made the actions
	Tag    string
	Jobs   []Job    // sorted by name
	Images [][]byte // the configurations of the jobs' images, ascending
	// Run is the record of the CI job that ordered the builds, or empty. The log has its digest.
	Run []byte

	// The fields below are empty for recipe 1.

	// Manifests lead from the addresses in the commit's list of images to the pinned images. They ascend.
	Manifests [][]byte
	// Attached are the files that gavel release wrote beside the outputs, the list of sums and the proof. They are
	// sorted by name.
	Attached []Attached
}

// Attached is a file in the folder of a release.
type Attached struct {
	Name   string
	SHA256 Sum
}

// Job names the build of one job of a release.
type Job struct {
	Name  string
	Build build.ID
}

// Build is the evidence of one build, and those of its actions that belong to the proof.
type Build struct {
	ID build.ID
	// These are the files of a dossier. Ends is empty unless a row of a shift failed.
	Summary, Transcript, Manifest, Ends []byte
	Provenances                         [][]byte
	Actions                             []Action
}

// Action is one step of a proof.
type Action struct {
	Row int
	// Digest names the farm's REAPI Action among the blobs. For a row, the digests in the openings of its
	// shift bind it to the row's outputs.
	Digest Sum
	// Refuted is empty if the step stands for the result that the farm delivered. Otherwise it is
	// the manifest of another result, which a worker gave for this action and the farm refuted.
	Refuted []byte
	// Answer is the worker's signature of a direct answer with the result Refuted. It is empty if the
	// worker committed to that result, because the transcript then shows it.
	Answer []byte
}
