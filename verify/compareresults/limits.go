package compareresults

const (
	// readBytes is how much of each file is compared at a time.
	readBytes = 64 << 10
	// maxExplained limits the number of paths that Explain names, to keep its text readable. Programs can get the full list
	// from Compare.
	maxExplained = 10
)
