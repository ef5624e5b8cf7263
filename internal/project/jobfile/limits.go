package jobfile

const (
	// MaxBytes limits the file. A hundred jobs need a third of it.
	MaxBytes = 64 << 10
	// MaxJobs limits the number of jobs in a file. Each combination of a matrix counts as one job. GitHub has the same
	// limit for a matrix.
	MaxJobs = 256
	// maxNameBytes limits the length of a job's name and of each value of its matrix. It is long enough for a digest.
	maxNameBytes = 100
	// maxValues limits the values of all jobs together, after defaults and matrices have multiplied them.
	maxValues = 20_000
	// maxTextBytes limits the total length of the values of all jobs.
	maxTextBytes = 4 << 20
	// maxDepth limits how deep tables and lists nest. The values of jobs.NAME.exclude are at depth 5.
	maxDepth = 8
)
