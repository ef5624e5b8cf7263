// Package logarchive packs the files beside the transparency log (epochs, transcripts, manifests and
// summaries) into one compressed bundle for each range of leaves, reads them from there, and moves old
// bundles to a bucket. It never interprets a file, and never touches a tile.
//
// A file is removed only after its bundle is on the disk, so a crash at any point
// leaves every file readable. A reader gets the bytes that were packed, or an error. Damage never looks
// like a file that does not exist.
//
// In a log's directory, with F and L the first leaves of a folder and of a range:
//
//	history/F/L.bundle  blocks, then their index, then a trailer
//	history/F/names     which bundle of the folder has a file; without it each bundle is asked
//
// The file of a bundle that has moved has only index and trailer.
package logarchive
