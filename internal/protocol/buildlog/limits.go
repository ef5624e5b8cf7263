package buildlog

const (
	// MaxLogBytes limits the log of a run other than the builder's first. The worker keeps the first and the last half
	// of a longer log. It holds the log in memory while the command runs, so the limit is far below the builder's.
	MaxLogBytes = 8 << 20
	// MaxReportBytes limits the encoded reports of one run. It is enough for 100,000 tests.
	MaxReportBytes = 16 << 20
	// MaxSealedBytes limits a stored log or stored reports. It adds room for encryption and for gavel's notices.
	MaxSealedBytes = MaxReportBytes + 1<<20

	// maxReportFiles is high, because Java tools write one report for each test class.
	maxReportFiles = 5000

	// sendersPerResult is two, because one worker may be down or of an older release.
	sendersPerResult = 2
	// maxSenders is enough for a builder, two validators, their second tries and a panel of five to differ all.
	maxSenders = 12
)
