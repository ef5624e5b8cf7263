package buildindex

import "time"

const (
	// maxBytes limits the total size of all entries. In a store with a size limit, they may use at most 1/budgetShare of
	// that limit.
	maxBytes    = 256 << 20
	budgetShare = 50
	// blockItems is the number of log items in a block. The entries of a block are read and removed together, and their
	// keys differ only in the last byte.
	blockItems = 256
	// maxWorkers bounds the records of workers. Those that built longest ago are removed first.
	maxWorkers = 10_000
	// maxRejections is how many of a worker's rejected results its record lists. It counts all.
	maxRejections = 50
	// maxHours bounds the totals of hours. The longest trend is a year.
	maxHours = 400 * 24
	// CostMonths is how many months have their costs by project. A statement has those of any month.
	CostMonths = 24

	// These constants limit the size of a build's index entry, for each action of the build. gramBytesEach limits the bytes
	// of the filter for text searches, and outputsEach limits the number of output digests. If a build exceeds them, the
	// entry rules the build out less often, so more searches must read the build itself.
	gramBytesEach = 128
	outputsEach   = 16
	// minDigits is the shortest text that is also compared with digests.
	minDigits = 4

	// One search examines at most maxScanned entries, reads at most maxRead builds from the log, and stops after about
	// searchTime.
	maxScanned = 100_000
	maxRead    = 1000
	searchTime = 2 * time.Second
	// maxSearches is how many searches run at once. Others wait, because a search needs no login and uses a whole core.
	maxSearches = 2
	// maxHitActions is how many actions of one shift a hit lists.
	maxHitActions = 3

	// followPause is the interval at which the log is checked for new builds while no web page is waiting. tidyPause is the
	// interval at which old hours and workers are removed.
	followPause = 10 * time.Second
	tidyPause   = time.Hour
	// pageTimeout is how long a page waits for the newest builds to be indexed.
	pageTimeout = time.Second
)
