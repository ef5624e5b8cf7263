package direct

import "time"

const (
	// answerTimeout is how long a worker may take for an answer. Only actions that usually take less than half
	// a second are sent. After that time the action takes the usual way.
	answerTimeout = 2 * time.Second
	// uploadTimeout bounds the upload of outputs that did not come with an answer.
	uploadTimeout = time.Minute
	// distrustFor is how long a worker is not asked after an answer that was refuted.
	distrustFor = 24 * time.Hour
	// maxFallen is how many answers that did not hold one coordinator returns, the newest ones. More would not fit into a message.
	maxFallen = 1000
	// adoptTimeout is how long after its start a coordinator may take to go on with the answers of earlier processes.
	adoptTimeout = time.Minute
	// lockTimeout is how long to wait for another process to close the book.
	lockTimeout = time.Second
)
