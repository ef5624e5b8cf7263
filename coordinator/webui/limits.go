package webui

import "time"

const (
	// linkLife is how long a login link is valid: long enough to paste it into a browser. loginLife is how long a login
	// lasts: a working day.
	linkLife  = 5 * time.Minute
	loginLife = 12 * time.Hour
	// maxLoginsEach limits the login links and logins of one account; adding another ends the oldest. maxLogins limits
	// their total number, and so their memory.
	maxLoginsEach = 16
	maxLogins     = 1 << 14
	// maxLoginAccounts is the maximum number of accounts with which a browser is logged in at once. The owner of a private
	// farm needs two: the owner's own account, and the account "local", with which Bazel builds on the farm's machine.
	maxLoginAccounts = 2
	// holderPrefixBytes is how much of a coordinator's id its secrets begin with. It is a multiple of five, so that base32
	// needs no padding. maxSecretBytes limits the size of a secret that is passed to another coordinator.
	holderPrefixBytes = 10
	maxSecretBytes    = 64
	// maxHolderCalls limits the concurrent calls about logins that other coordinators hold. The same connections carry the
	// farm's commands. holderTimeout limits one such call, with the wait for its turn.
	maxHolderCalls = 16
	holderTimeout  = 2 * time.Second

	// maxStreams limits the live-update streams of logged-in users, and separately those of anonymous users. Both together
	// leave half of a coordinator's HTTP connections for the transparency log.
	maxStreams = 64
	// streamLife is how long a live-update stream stays open. It is shorter than the server's timeouts. The browser then
	// opens another stream.
	streamLife = 4 * time.Minute
	// These constants pace the live updates of a page. eventPause is the shortest pause between two updates. For a page
	// that is slow to render, the pause is lengthened to eventShare times the rendering time. After the pause, the page
	// waits for a change of the farm. eventRest limits that wait: the page is then rendered again even without a change.
	eventPause = 400 * time.Millisecond
	eventRest  = 2 * time.Second
	eventShare = 5

	// These limits keep a page below 200 KB. maxExcerptBytes, maxShownLineBytes and maxListBytes are measured in bytes of
	// HTML.
	maxExcerptLines   = 300
	maxExcerptBytes   = 70 << 10
	maxShownLineBytes = 8 << 10
	maxListBytes      = 30 << 10
	maxCommandBytes   = 3 << 10
	maxNameBytes      = 100
	maxTableRows      = 100
	buildsPerStage    = 5
	recentBuilds      = 8
	recentRuns        = 5

	// These limits make the chart of an auction fit on a laptop's screen without scrolling. glance.css repeats the value of
	// bidsPerColumn.
	bidsPerColumn  = 16
	maxPayeesInRow = 8

	// These limits apply to the page of a Bazel invocation. maxSnippets is the number of failed actions whose errors are
	// shown, and also the number of Bazel's own errors that are shown. consoleLines is the number of lines shown from the
	// end of the console.
	maxSnippets         = 3
	consoleLines        = 14
	maxSnippetLineBytes = 400
	// maxCases limits how many failed cases are shown for a failed test, and maxCaseLines limits the lines of each. They
	// come from a test.xml of up to maxStreamBytes.
	maxCases     = 3
	maxCaseLines = 8
	// maxStreamBytes limits the size of an action's stdout or stderr that a page shows, because the stream is decrypted in
	// memory.
	maxStreamBytes = 8 << 20

	// maxLineBytes limits how much of one line is searched. maxViewedBytes limits how much of one file is read.
	maxLineBytes   = 64 << 10
	maxViewedBytes = 64 << 20
	// maxLargeReads limits how many files larger than largeFileBytes a process reads for pages at once. Further requests
	// wait.
	maxLargeReads  = 2
	largeFileBytes = 1 << 20
	// sniffBytes is how much of a file is read to decide whether it is text. For a binary file, only that much is shown.
	sniffBytes = 1 << 10
	// downloadStall is how long a download may make no progress before it is ended.
	downloadStall = time.Minute

	// These constants limit the time and the decompressed size of a comparison of results. A comparison unpacks untrusted
	// files, so only one runs at a time.
	compareTimeout   = 30 * time.Second
	maxComparedBytes = 256 << 20
)

// maxTries bounds the tries on a build's page. A client makes far fewer, but an account can submit a chain of any length.
const maxTries = 32
