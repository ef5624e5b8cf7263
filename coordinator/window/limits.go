package window

import "time"

const (
	// linkLife is enough to carry a link to a browser, and loginLife is a working day.
	linkLife  = 5 * time.Minute
	loginLife = 12 * time.Hour
	// maxLoginsEach bounds the links and logins of one account; a further one ends the oldest.
	// maxLogins bounds their memory.
	maxLoginsEach = 16
	maxLogins     = 1 << 14
	// maxLoginAccounts is how many accounts one login holds: a private farm's owner, and local.
	maxLoginAccounts = 2

	// maxStreams bounds the streams of events for readers with a login, and again for those without.
	// Together they leave half of a coordinator's HTTP connections to the log.
	maxStreams = 64
	// streamLife ends a stream before the server's timeouts do. The browser then opens another.
	streamLife = 4 * time.Minute
	// eventPause is the shortest time between two events of a stream, and eventRest the longest time
	// between two looks. A page that is slow to make pauses eventShare times as long as it took.
	eventPause = 400 * time.Millisecond
	eventRest  = 2 * time.Second
	eventShare = 5

	// These keep a page below 200 KB. maxExcerptBytes, maxShownLineBytes and maxListBytes count HTML.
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

	// These keep the picture of an auction within a laptop's first screen. glance.css has bidsPerColumn too.
	bidsPerColumn  = 16
	maxPayeesInRow = 8

	// An invocation's page shows the errors of its first failed actions, as many of Bazel's own, and the console's end.
	maxSnippets         = 3
	consoleLines        = 14
	maxSnippetLineBytes = 400
	// A failed test shows its first failed cases, from a test.xml of up to maxStreamBytes.
	maxCases     = 3
	maxCaseLines = 8
	// maxStreamBytes bounds a stream of an action that a page shows. It is decrypted in memory.
	maxStreamBytes = 8 << 20

	// maxLineBytes is how much of one line is searched, and maxViewedBytes how much of one file.
	maxLineBytes   = 64 << 10
	maxViewedBytes = 64 << 20
	// maxLargeReads is how many files above largeFileBytes a process reads for pages at once. Others wait.
	maxLargeReads  = 2
	largeFileBytes = 1 << 20
	// sniffBytes is how much of a file tells whether it is text, and is shown if it is not.
	sniffBytes = 1 << 10
	// downloadStall ends a download that does not move.
	downloadStall = time.Minute

	// A comparison of results unpacks what strangers made, so one runs at a time, within these bounds.
	compareTimeout   = 30 * time.Second
	maxComparedBytes = 256 << 20
)
