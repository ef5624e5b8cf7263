package kv

// Table is the number of a key space within the engine. The number is stored on disk, so it must never change or be
// reused.
type Table byte

// The tables. Each owner's package describes its keys and values.
const (
	// Marks records the progress of migrations from older data formats (internal/store/oldstore).
	Marks Table = 1

	// These tables contain the small blobs of three stores (see internal/store/smallblobs). Each store needs two tables:
	// the one named here, and the one with the next higher number.
	Blobs       Table = 2
	KeptBlobs   Table = 4
	ImageLayers Table = 6

	// These tables have a coordinator's small records, such as the action cache. Package internal/store/rows defines their
	// encoding.
	Grants  Table = 16
	Names   Table = 17
	Actions Table = 19
	Assets  Table = 20
	JobHits Table = 21

	// Invocations has the reports that Bazel sent about its runs. Package coordinator/bazelruns owns the table.
	Invocations Table = 22

	// Retention has the farm's settings for how long data is kept, as this coordinator last knew them. Package
	// coordinator/storage owns the table.
	Retention Table = 27
	// BucketBlobs has the blobs that are known to be in an S3 bucket: coordinator/storage.
	BucketBlobs Table = 28

	// Builds is the index with which the farm's web pages search for builds in the transparency log. Package
	// coordinator/buildindex owns it.
	Builds Table = 30

	// Purposes has the project, job and commit of builds. Package coordinator/ciruns owns the table.
	Purposes Table = 31
)
