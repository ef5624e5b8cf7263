package client

// These are the values of Unwritten.Reason.
const (
	UnwrittenChanged    = "changed"    // the file was edited, created or deleted after the command began, and that change is kept
	UnwrittenUnverified = "unverified" // the result is not verified
	UnwrittenFailed     = "failed"     // the command failed, or the result failed a check that the order asked for
	UnwrittenNotBuilt   = "no-result"  // the build was skipped, refused or interrupted, or has no usable result
	UnwrittenError      = "error"      // downloading or writing has failed
)

// Unwritten lists outputs or reports that a gavel command should have downloaded into a directory, but did not write.
type Unwritten struct {
	// Paths are relative to the directory of the command. For gavel run that is the project's top directory.
	Paths  []string `json:"paths"`
	Reason string   `json:"reason"`
	// Fetch is the command that downloads the result into a new directory NEW_DIR. It is empty if there is no result to use.
	Fetch string `json:"fetch,omitempty"`
}
