package pipeline

// The limits that the tests on a fake farm name.
const (
	WorkersTimeout     = workersTimeout
	DirectBelow        = directBelow
	DirectWithin       = directWithin
	TailMillis         = tailMillis
	TranslationsAtOnce = translationsAtOnce
	StoreTimeout       = storeTimeout
	StalledAfter       = stalledAfter
	QueuedAtMost       = queuedAtMost
)
