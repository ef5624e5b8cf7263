package kv

// Table is a set of keys with values. Its number is stored, so it never changes and is never used again.
type Table byte

// The tables. Each owner's package describes its keys and values.
const (
	// Marks says which moves from older formats are complete: internal/oldstore.
	Marks Table = 1

	// Small blobs of three stores: internal/smallblobs. Each has the table that follows it too.
	Blobs       Table = 2
	KeptBlobs   Table = 4
	ImageLayers Table = 6

	Grants     Table = 16 // cas/scope
	OwnNames   Table = 17 // cas/names
	OtherNames Table = 18 // cas/names
	Actions    Table = 19 // internal/reapi/actioncache
	Assets     Table = 20 // internal/reapi/asset
	JobHits    Table = 21 // internal/cirun/runstore
)
