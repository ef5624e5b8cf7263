package check

const (
	// maxEntries limits the entries of all steps' directories together. A directory counts once for each path at
	// which it lies, so a small proof cannot unfold into a huge graph.
	maxEntries = 8_000_000
	// maxLinks limits the symbolic links in one path of a commit, as Linux does.
	maxLinks = 40
	// maxBriefFailures is how many failures the short form of a report prints.
	maxBriefFailures = 10
	// maxShownBytes limits a path or an argument in a report's text.
	maxShownBytes = 400
)
