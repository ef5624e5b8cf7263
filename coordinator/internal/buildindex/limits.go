package buildindex

import "time"

const (
	// maxBytes bounds the entries of all builds. A store with a budget gives them at most one part in budgetShare.
	maxBytes    = 256 << 20
	budgetShare = 50
	// blockItems is how many items of the log have their entries read or removed together. They differ in the
	// last byte of their keys.
	blockItems = 256
	// maxWorkers bounds the records of workers. Those that built longest ago are removed first.
	maxWorkers = 10_000
	// maxRejections is how many of a worker's rejected results its record lists. It counts all.
	maxRejections = 50
	// maxHours bounds the totals of hours. The longest trend is a year.
	maxHours = 400 * 24

	// An entry has so many bytes of trigrams and so many digests of outputs for each action. A build that needs more
	// is read by every search of its requester.
	gramBytesEach = 128
	outputsEach   = 16
	// minDigits is the shortest text that is also compared with digests.
	minDigits = 4

	// One search looks at maxScanned entries, reads maxRead builds from the log, and takes about searchTime.
	maxScanned = 100_000
	maxRead    = 1000
	searchTime = 2 * time.Second
	// maxSearches is how many searches run at once. Others wait, because a search needs no login and uses a whole core.
	maxSearches = 2
	// maxHitActions is how many actions of one shift a hit lists.
	maxHitActions = 3

	// followPause is the time between two looks at the log while no page asks, and tidyPause the time between two
	// removals of old hours and workers.
	followPause = 10 * time.Second
	tidyPause   = time.Hour
	// pagePatience is how long a page waits for the newest builds to be indexed.
	pagePatience = time.Second
)
