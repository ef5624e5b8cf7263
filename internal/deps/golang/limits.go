package golang

const (
	// maxLockBytes limits the size of a go.sum. The largest have about 2 MB.
	maxLockBytes = 64 << 20
	// maxModBytes limits the size of a go.mod or go.work file.
	maxModBytes = 8 << 20
	// maxUsed limits the number of modules that a go.work may use.
	maxUsed = 1000
)
