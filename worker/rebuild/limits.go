package rebuild

const (
	// maxTreeBytes limits the total size of the inputs. It is the largest size that a tree may have.
	maxTreeBytes = 80 << 30
	// maxNamed is how many changed inputs an error names.
	maxNamed = 10
)
