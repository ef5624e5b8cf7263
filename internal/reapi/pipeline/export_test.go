package pipeline

// The limits that the tests on a fake farm name.
const (
	WorkersPatience    = workersPatience
	DirectBelow        = directBelow
	DirectWithin       = directWithin
	TailMillis         = tailMillis
	TranslationsAtOnce = translationsAtOnce
	StorePatience      = storePatience
	StalledAfter       = stalledAfter
	QueuedAtMost       = queuedAtMost
)
