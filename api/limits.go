package api

import "time"

const (
	// MaxTokenLifetime is the longest time for which a token may be valid. It limits how long a stolen token can be used.
	MaxTokenLifetime = 10 * time.Minute
	// renewPause is the minimum age at which the client replaces a token that a coordinator has refused. This limits how
	// often the client signs tokens.
	renewPause = time.Second
	// maxClockSkew is how far a caller's clock may run ahead of a coordinator's.
	maxClockSkew = 2 * time.Minute
	// maxTokenBytes limits how much metadata a coordinator decodes for an unauthenticated caller. A token has less
	// than 400 bytes.
	maxTokenBytes = 2048
	// maxKeyBytes limits the size of a public key in a token. It is far above the PKIX DER size of an Ed25519 key (44
	// bytes) or a P-256 key (91 bytes).
	maxKeyBytes = 512
	// maxAudienceBytes limits the length of a token's audience. It is enough for "node/" and an id in hex.
	maxAudienceBytes = 128

	// DefaultTimeout is how long a call is retried while no coordinator can
	// serve it. It is longer than an election or a node's restart.
	DefaultTimeout = 30 * time.Second
	// sendTimeout limits one try to send a command. The next try sends the same
	// bytes to another coordinator.
	sendTimeout = 10 * time.Second
	// infoTimeout limits one Info call, so that a hung node cannot block a client.
	infoTimeout = 3 * time.Second
	// backoffFirst and backoffLast are the first and the longest pause between
	// rounds over all endpoints. The pause doubles each round.
	backoffFirst = 50 * time.Millisecond
	backoffLast  = 2 * time.Second
	// raceHeadStart is how long the client waits for the coordinator that answered last, before it also contacts
	// the others. RFC 8305 (Happy Eyeballs) recommends this value.
	raceHeadStart = 250 * time.Millisecond
	// maxConnectTimeout is the longest that a blob transfer waits for a new connection to a coordinator. It allows for
	// three round trips around the world.
	maxConnectTimeout = 1500 * time.Millisecond
	// maxReplaced limits how many broken connections stay open so that their calls can finish.
	maxReplaced = 8
	// keepaliveTime is the silence after which gRPC pings a coordinator; gRPC raises it to at least 10 s.
	// keepaliveTimeout is how long gRPC waits for the reply, or for the acknowledgement of sent data, before it closes
	// the connection. The pings detect a hung coordinator even if its machine still answers TCP.
	keepaliveTime    = 10 * time.Second
	keepaliveTimeout = 2 * time.Second
	// probeEvery is the interval of health checks, and of TCP keepalive probes on an idle connection. A vanished machine is
	// noticed within 3 s. An assignment expires after 4.5 or 5 s, so a worker still has time to renew it at another coordinator.
	probeEvery = time.Second
	// silenceLimit is how long a coordinator may take to answer a health check. After two missed checks,
	// a client switches to another coordinator if one answers.
	silenceLimit = time.Second
	// workingStream is how long a stream without messages must stay open to count as healthy. A healthy stream can be
	// silent, such as the log of a build that prints nothing. A stream to a stopped coordinator breaks in less than this
	// time.
	workingStream = 15 * time.Second
	// pollSlack is a short extra delay before a coordinator's health check. A client may also poll the coordinator
	// regularly for changes to the list of coordinators. The delay lets the answer to the next poll arrive first, which
	// makes the health check unnecessary.
	pollSlack = 100 * time.Millisecond

	// spreadBytes is the minimum size of a blob transfer that is load-balanced over all coordinators. Smaller transfers
	// always use the client's current coordinator. They are a small part of the traffic, so spreading them would gain
	// little. A build also waits for them one after another, so each failed try at another coordinator would delay the
	// build.
	spreadBytes = 256 << 10
	// restTime is how long a coordinator gets no blob transfers after it has failed a transfer or was slow to
	// connect.
	restTime = 10 * time.Second

	// followEvery is how often a client with Options.Follow polls for membership changes. A poll costs only a few
	// bytes. Once in surveyTurns polls, the client asks all coordinators, which needs new connections.
	followEvery = time.Second
	surveyTurns = 60

	// commandValidity is how long a command is valid: long enough for retries, and short
	// enough that nobody can replay the command much later.
	commandValidity = 5 * time.Minute
	// infoMaxAge is how long a cached Info is used. The client sets a command's expiry to the farm time in that Info,
	// plus the Info's age, plus commandValidity. A farm may refuse an expiry more than an hour ahead. infoMaxAge keeps
	// the expiry within that hour, even if the farm's clock has stood still since the Info was fetched.
	infoMaxAge = 10 * time.Minute

	// MaxMessageBytes is the largest gRPC message that a coordinator accepts. It fits a CAS batch of 4 MiB and its
	// framing.
	MaxMessageBytes = 4<<20 + 64<<10
	// MaxListMessageBytes replaces MaxMessageBytes for Remote Execution API requests that list blobs, such as a
	// result with 100,000 outputs.
	MaxListMessageBytes = 24 << 20
	// MaxAnswerBytes limits a coordinator's response. It fits the statements of a
	// result with very many files, or a ledger with very many accounts.
	MaxAnswerBytes = 64 << 20
	// MaxEndpoints limits how many endpoints a client tries. A cluster has few coordinators, but each may be
	// listed under two addresses.
	MaxEndpoints = 64
)

// MaxListedBuilds is the largest number of builds that a farm lists at once.
const MaxListedBuilds = 500

const (
	// MaxPurposeBytes limits each name in a Purpose, because coordinators keep the names as long as the log.
	MaxPurposeBytes = 200
	// MaxPurposes is how many builds one call may ask the purposes of. The answer then fits into a message.
	MaxPurposes = 1000
)
