package toolstamp

import "time"

const (
	// scanEvery is how often the quick scan is made without an event. The kernel reports no new
	// mount, and no change that another machine makes to a network file system.
	scanEvery = time.Minute
	// scanBlindEvery replaces scanEvery where inotify has reached its limits.
	scanBlindEvery = 5 * time.Second

	// walkFirst is when the first slow walk begins, so that it does not delay a start.
	walkFirst = time.Minute
	// The walk pauses for walkPause after walkBatch files, and for walkRest at its end. With 150,000
	// files it begins every 15 minutes, and takes about 0.2 % of a processor on average.
	walkBatch = 500
	walkPause = time.Second
	walkRest  = 10 * time.Minute
	// walkLevels ends the walk of a tree that is mounted within itself.
	walkLevels = 128
)
