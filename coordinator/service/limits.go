package service

import (
	"time"

	"gavel/api/seal"
	"gavel/raftfsm/build"
)

const (
	// maxCommandBytes bounds a command as received: the payload and its frame.
	maxCommandBytes = build.MaxPayloadBytes + 1024
	// maxForwarded bounds the commands of one forwarded call. It is the most that fits into
	// one entry.
	maxForwarded = 512

	// maxPurposeBytes is the longest purpose that build.Beacon allows.
	maxPurposeBytes = 32

	// maxPending is how many calls of one account may wait for Raft or for disks, and
	// maxStreams how many streams it may have. Honest clients need fewer, and one client
	// cannot block the others. Each gavel submit that waits has a stream.
	maxPending = 64
	maxStreams = 512
	// maxPendingAll and maxStreamsAll bound them for all accounts together. Each worker has up to two streams.
	maxPendingAll = 2048
	maxStreamsAll = 64 * maxStreams

	// greetingsAtOnce bounds how many challenges are signed at once with a key in a KMS. Over
	// time one is signed each greetingEvery, and after a quiet time greetingsInTurn without a
	// pause.
	greetingsAtOnce = 8
	greetingEvery   = 100 * time.Millisecond
	greetingsInTurn = 64

	// proposeTimeout bounds how long a command is proposed, with elections. After that the
	// client tries another coordinator.
	proposeTimeout = 8 * time.Second
	// proposePause is the pause between two tries while there is no leader.
	proposePause = 100 * time.Millisecond
	// statusTimeout bounds the call to one peer for its status.
	statusTimeout = time.Second
	// appearTimeout is how long to wait for a build that this node does not know yet,
	// because the coordinator that told the client of it may be ahead.
	appearTimeout = 2 * time.Second
	// deliverTimeout bounds a Deliver, in which t coordinators check some GiB of outputs.
	deliverTimeout = 5 * time.Minute

	// maxListed bounds the builds in one answer of ListBuilds.
	maxListed     = 500
	defaultListed = 50
	// maxCommands bounds the actions whose commands are remembered; the farm state keeps half as many settled builds.
	// maxCommandsRead bounds how many one call reads from the store.
	maxCommands     = 8192
	maxCommandsRead = 256

	// submissions is how many actions are checked at once. Each check may read all
	// directories of a large tree, and mostly waits for the store.
	submissions = 16
	// maxImageConfigBytes and maxImageLayers are Docker's own limits.
	maxImageConfigBytes = 4 << 20
	maxImageLayers      = 127
	// uploadTime is how long the upload of an image may take. Older blobs that no image
	// names may be deleted.
	uploadTime = 24 * time.Hour
	// maxUploadSets is how many decoded manifests are cached while their outputs are
	// uploaded.
	maxUploadSets = 32
	// maxRights bounds the cached rights of accounts; deriving them again is cheap.
	maxRights = 4096

	// maxLogChunkBytes is the largest sealed chunk.
	maxLogChunkBytes = seal.MaxSealedLogChunkBytes
	// maxLogBytes bounds the log of one assignment on disk. A worker sends up to 72 MiB,
	// and a little more after a restart. Sealing and record lengths add a few MB.
	maxLogBytes = 96 << 20
	// maxLogEnds bounds for how many logs the position of the end is cached.
	maxLogEnds = 4096
	// logPoll is how often a followed log is checked for new chunks, because another
	// coordinator's process may write them.
	logPoll = 200 * time.Millisecond
	// logPollFirst is the first pause after a chunk. Each further one is twice as long, up to
	// logPoll.
	logPollFirst = 5 * time.Millisecond
	// logQuiet is after how long without a new chunk a followed log counts as complete once
	// the builder has committed, if the log does not mark its end.
	logQuiet = time.Second
	// logRest is how long to wait for the next chunk after the command has ended, if the
	// log marks its end. The worker tries every two seconds.
	logRest = 10 * time.Second
	// logGone is after how long without a chunk a reader no longer waits for the rest.
	logGone = time.Minute
	// logAfterVerdict is for how long after the verdict the builder may still add to the
	// log.
	logAfterVerdict = 24 * time.Hour

	// logFilePartBytes bounds one message when a peer reads a file of the transparency log.
	logFilePartBytes = 1 << 20
)
