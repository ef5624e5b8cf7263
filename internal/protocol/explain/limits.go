package explain

const (
	// maxChanges bounds the changed files of one comparison. A link may have thousands, and each is traced.
	maxChanges = 10_000
	// maxWork bounds the directories and changes that one Comparer handles, and so its memory: about 50 MB.
	maxWork = 500_000
	// maxValueBytes is how much of a value a change has. An argument may be a whole script.
	maxValueBytes = 64
	// maxNameBytes is how much of the end of a path an explanation has.
	maxNameBytes = 256
	// valueLeadBytes is how much of a long value stands before its first difference.
	valueLeadBytes = 20

	// maxProducers bounds the actions whose outputs are read in advance. The others are found by their first output.
	maxProducers = 5000
	// maxCauses bounds the changes that are told apart. Each action has a bit for each.
	maxCauses = 1024

	// These bound an explanation, which a person reads.
	maxListedCauses  = 20
	maxListedChanges = 20
	maxExamples      = 3
)
