package jobfile

const (
	// MaxBytes limits the file. A hundred jobs need a third of it.
	MaxBytes = 64 << 10
	// MaxJobs limits the jobs of a file, with each combination of a matrix as one. GitHub allows as many for a matrix.
	MaxJobs = 256
	// maxNameBytes limits a job's name and each value of its matrix. A digest fits.
	maxNameBytes = 100
	// maxValues limits the values of all jobs together, after defaults and matrices have multiplied them.
	maxValues = 20_000
	// maxTextBytes limits the text of these values.
	maxTextBytes = 4 << 20
	// maxDepth limits how deep tables and lists nest. The values of jobs.NAME.exclude are at depth 5.
	maxDepth = 8
)
