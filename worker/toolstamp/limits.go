package toolstamp

import "time"

const (
	// scanEvery is how often the quick scan runs without an inotify event. It is needed because the kernel does not report
	// new mounts, or another machine's changes to a network file system.
	scanEvery = time.Minute
	// scanBlindEvery is used instead of scanEvery if inotify has reached its limits.
	scanBlindEvery = 5 * time.Second

	// walkFirst is the delay before the first slow walk of all files, so that the walk does not slow down the worker's
	// start.
	walkFirst = time.Minute
	// The walk pauses for walkPause after walkBatch files, and for walkRest at its end. With 150,000
	// files it begins every 15 minutes, and takes about 0.2 % of a processor on average.
	walkBatch = 500
	walkPause = time.Second
	walkRest  = 10 * time.Minute
	// walkLevels limits the depth of the walk, so that it ends in a tree that is mounted within itself.
	walkLevels = 128
)
