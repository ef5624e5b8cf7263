package service

import (
	"time"

	"gavel/api"
	"gavel/api/seal"
	"gavel/raftfsm/build"
)

const (
	// maxCommandBytes is the maximum size of a received command: the payload and its frame.
	maxCommandBytes = build.MaxPayloadBytes + 1024
	// maxForwarded is the maximum number of commands in one forwarded call. More would not fit into one
	// Raft entry.
	maxForwarded = 512

	// maxPurposeBytes is the maximum length of the purpose string in a build.Beacon.
	maxPurposeBytes = 32

	// maxPending is how many calls of one account may wait for Raft or for disks.
	// maxStreams is how many streams one account may have. Honest clients need fewer,
	// and the limits keep one client from blocking the others. Each waiting gavel submit
	// has a stream.
	maxPending = 64
	maxStreams = 512
	// maxPendingAll and maxStreamsAll limit the calls and streams of all accounts
	// together. Each worker has up to two streams.
	maxPendingAll = 2048
	maxStreamsAll = 64 * maxStreams

	// These constants limit how often a coordinator proves its identity to clients, if its key is in a KMS. Each proof is a
	// signature on a client's challenge. greetingsAtOnce is how many signatures are made in parallel. greetingEvery is the
	// average interval between signatures. greetingsInTurn is the size of a burst that may exceed that rate.
	greetingsAtOnce = 8
	greetingEvery   = 100 * time.Millisecond
	greetingsInTurn = 64

	// maxWaitingAccounts is how many accounts that are not admitted yet may exist on a private farm. Beyond that limit, the
	// admin must admit a new user before the user can open an account.
	maxWaitingAccounts = 64
	// These limit the commands that a private farm's coordinator proposes for keys that are not admitted. Within
	// strangerPeriod it proposes at most maxStrangerCommands from one address, and maxStrangerCommandsAll in total. The
	// first limit leaves room for CI jobs that log in at the same moment. The second is higher, so that one address cannot
	// lock out the jobs of other machines.
	maxStrangerCommands    = 2 * maxPending
	maxStrangerCommandsAll = 4 * maxStrangerCommands
	strangerPeriod         = 30 * time.Minute
	// proposeTimeout limits how long a proposal may take, including elections. After that
	// the client tries another coordinator.
	proposeTimeout = 8 * time.Second
	// proposePause is the pause between two tries while there is no leader.
	proposePause = 100 * time.Millisecond
	// statusTimeout is the timeout for a status call to one peer.
	statusTimeout = time.Second
	// appearTimeout is how long to wait for a build that this node does not know yet, because the
	// coordinator that told the client about the build may be ahead of this node.
	appearTimeout = 2 * time.Second
	// deliverTimeout is the timeout for a Deliver call, in which a threshold of coordinators may have to
	// check several GiB of outputs.
	deliverTimeout = 5 * time.Minute

	// maxListed is the maximum number of builds in a ListBuilds response.
	maxListed     = api.MaxListedBuilds
	defaultListed = 50
	// maxCommands is the size of the cache that maps actions to commands. The size is twice the number of settled
	// builds that the farm state retains. maxCommandsRead limits how many actions one call reads from the store.
	maxCommands     = 8192
	maxCommandsRead = 256

	// submissions is how many actions are checked at once. Each check may read all
	// directories of a large tree, and mostly waits for the store.
	submissions = 16
	// maxImageConfigBytes and maxImageLayers are Docker's own limits.
	maxImageConfigBytes = 4 << 20
	maxImageLayers      = 127
	// uploadTime is how long the upload of an image may take. Older blobs that no image refers to may be
	// deleted.
	uploadTime = 24 * time.Hour
	// maxUploadSets is how many decoded manifests are cached while their outputs are
	// uploaded.
	maxUploadSets = 32
	// maxRights is the maximum number of accounts whose rights are cached. Deriving the rights again is cheap.
	maxRights = 4096

	// pushBytes limits the size of the inputs that are sent to a worker in one message. pushTimeout limits the time to
	// collect them. pushReaders is how many of them are read at once.
	pushBytes   = 1 << 20
	pushTimeout = 250 * time.Millisecond
	pushReaders = 8
	// sellerPushBytes replaces pushBytes in a pool with prices. A worker sends no heartbeat until the message has arrived,
	// and this size takes a second at 1 Mbit/s.
	sellerPushBytes = 128 << 10
	// bidderPushBytes replaces it while the seller has an auction. She learns from the same stream that bidding has
	// closed, and is fined if her reveal comes two seconds later.
	bidderPushBytes = 4 << 10
	// lastActions is how many of a worker's actions are remembered. The worker probably has their inputs.
	lastActions = 16

	// maxLogChunkBytes is the maximum size of an encrypted log chunk.
	maxLogChunkBytes = seal.MaxSealedLogChunkBytes
	// maxLogBytes is the maximum size of one assignment's log file. A worker sends up to 72 MiB, and a little more
	// after a restart. Encryption and the chunks' length prefixes add a few MB.
	maxLogBytes = 96 << 20
	// boundLogsBelow is how many bytes of a command's output a builder keeps by default. The coordinator tells the builder
	// its own limit for the build's log only if that limit is lower.
	boundLogsBelow = 64 << 20
	// maxLogEnds limits the number of logs whose end position is cached.
	maxLogEnds = 4096
	// logPoll is how often a followed log is checked for new chunks, because another
	// coordinator's process may write them.
	logPoll = 200 * time.Millisecond
	// logPollFirst is the first polling pause after a chunk. The pause then doubles, up to
	// logPoll.
	logPollFirst = 5 * time.Millisecond
	// logQuiet is how long a reader of a build's log waits for another chunk before it treats the log as complete. It
	// applies after the builder has committed to its result, to a log that uses no end marker. It also replaces logGone for
	// a cancelled build.
	logQuiet = time.Second
	// logRest is how long to wait for the next chunk after the command has ended, if the log uses an end marker.
	// This allows for several tries, because a worker resends a failed chunk every two seconds.
	logRest = 10 * time.Second
	// logGone applies after a build's command has ended. If the build's log file was last written at least this long ago, a
	// reader does not wait for the log's end marker.
	logGone = time.Minute
	// logAfterVerdict is how long after the verdict a worker may still add to a
	// log.
	logAfterVerdict = 24 * time.Hour

	// logFilePartBytes is the maximum message size when a peer reads a file of the transparency log.
	logFilePartBytes = 1 << 20
)

// purposeTimeout is how long a submission waits for the other coordinators to store or send a build's purpose.
const purposeTimeout = 3 * time.Second
