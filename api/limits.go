package api

import "time"

const (
	// MaxTokenLifetime limits how long a thief can use a token taken from one call.
	MaxTokenLifetime = 10 * time.Minute
	// maxClockSkew is how far a caller's clock may run ahead of a coordinator's.
	maxClockSkew = 2 * time.Minute
	// maxTokenBytes limits the metadata that a coordinator decodes for callers it does not
	// know. A token has less than 400 bytes.
	maxTokenBytes = 2048
	// maxKeyBytes is far above a PKIX DER Ed25519 (44) or P-256 (91) key.
	maxKeyBytes = 512
	// maxAudienceBytes fits "node/" and an id in hex.
	maxAudienceBytes = 128

	// DefaultPatience is how long a call goes on while no coordinator can serve
	// it: above an election and a node's restart.
	DefaultPatience = 30 * time.Second
	// sendTimeout bounds one try to have a command applied; the next try repeats
	// the same bytes elsewhere.
	sendTimeout = 10 * time.Second
	// infoTimeout bounds one try of Info: a hung node must not hold up a client.
	infoTimeout = 3 * time.Second
	// backoff between rounds over all endpoints, doubled from the first to the last.
	backoffFirst = 50 * time.Millisecond
	backoffLast  = 2 * time.Second
	// raceHeadStart is how long the coordinator that answered last has before others are asked,
	// as RFC 8305 recommends.
	raceHeadStart = 250 * time.Millisecond
	// maxReplaced limits how many broken connections are kept for calls that may end in order.
	maxReplaced = 8
	// keepaliveTime and keepaliveTimeout say when a coordinator that sends nothing counts as
	// gone, although its machine answers. gRPC raises the former to at least 10 s. It also
	// ends a connection if the other machine has not acknowledged data for keepaliveTimeout.
	keepaliveTime    = 10 * time.Second
	keepaliveTimeout = 2 * time.Second
	// probeEvery is how often the kernel asks the machine at the other end of an idle
	// connection whether it is there. So a machine that vanishes is noticed within 3 s, and a
	// worker can renew its assignment, which lasts 4.5 or 5 s, at another coordinator.
	probeEvery = time.Second
	// silenceLimit is how long a coordinator may leave a question that costs nothing without an answer. A
	// client leaves it after two such questions, if another coordinator answers.
	silenceLimit = time.Second

	// spreadBytes is the size from which a transfer of blobs goes to the coordinators in turn. Smaller ones have
	// few of the bytes, and builds wait for them one after another: a second try would cost more than it saves.
	spreadBytes = 256 << 10
	// restTime is how long a coordinator gets no transfers after a failure, or a greeting that took too long.
	restTime = 10 * time.Second

	// followEvery is how often a client that follows the members asks for changes, in a call of a few
	// bytes. It asks all coordinators each surveyTurns times, which takes new connections.
	followEvery = time.Second
	surveyTurns = 60

	// commandValidity is how long a command is valid: long enough for retries, and short
	// enough that nobody can replay the command much later.
	commandValidity = 5 * time.Minute
	// infoMaxAge keeps ValidUntil below the hour that the farm allows, however
	// little farm time passed since Info was asked for.
	infoMaxAge = 10 * time.Minute

	// MaxMessageBytes bounds a gRPC message that a coordinator takes: CAS batches
	// of 4 MiB and their framing.
	MaxMessageBytes = 4<<20 + 64<<10
	// MaxListMessageBytes takes its place for the requests of the Remote Execution API that list blobs, such as
	// a result with 100,000 outputs.
	MaxListMessageBytes = 24 << 20
	// MaxAnswerBytes bounds what a coordinator answers: the statements of a result
	// of very many files, or a ledger of very many accounts.
	MaxAnswerBytes = 64 << 20
	// MaxEndpoints limits how many endpoints a client tries. A cluster has few coordinators,
	// and each may be named twice.
	MaxEndpoints = 64
)
