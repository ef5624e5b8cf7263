package direct

import "time"

const (
	// answerTimeout is how long a worker may take for an answer. Only actions that usually take less than half
	// a second are sent. After that time the action takes the usual way.
	answerTimeout = 2 * time.Second
	// uploadTimeout bounds the upload of outputs that did not come with an answer.
	uploadTimeout = time.Minute
)
