package explain

const (
	// maxChanges limits the changed files in one comparison. A linker's action may have thousands, and each is traced.
	maxChanges = 10_000
	// maxWork bounds the directories and changes that one Comparer handles, and so its memory: about 50 MB.
	maxWork = 500_000
	// maxValueBytes limits the excerpt of a value in a Change, because an argument may be a whole script.
	maxValueBytes = 64
	// maxNameBytes limits the length of a path in an explanation. A longer path keeps its end.
	maxNameBytes = 256
	// valueLeadBytes is the number of bytes that the excerpt of a long value shows before the first difference.
	valueLeadBytes = 20

	// maxProducers limits the number of actions whose lists of outputs are read in advance. Further actions are indexed
	// only by their first output.
	maxProducers = 5000
	// maxCauses limits the number of distinct changes that a trace tracks. Each action needs one bit for each change.
	maxCauses = 1024

	// These limits keep an explanation short enough for a person to read.
	maxListedCauses  = 20
	maxListedChanges = 20
	maxExamples      = 3
)
