package audit

const (
	// MaxDeviations limits how many violations a report lists; further ones are only counted.
	MaxDeviations = 1000
	// maxFields limits how many differing fields are reported for one leaf or record, so that one bad leaf cannot fill the report.
	maxFields = 6
	// maxShown limits the length of a value in a violation. It leaves room for a hash, which has 64 characters.
	maxShown = 160
	// maxSegmentLeaves is the maximum number of leaves between two epoch leaves. An epoch has up to 4,096
	// entries. Each entry certifies at most 64 builds, with about a dozen leaves each.
	maxSegmentLeaves = 1 << 22
	// proveAt is the number of unverified beacon signatures at which the audit verifies them as a batch. Each batch has a fixed
	// cost of two BLS pairings, which is small compared with the cost of a few hundred signatures.
	proveAt = 512
	// MaxResumeBytes limits the size of the saved state from which an audit resumes. That state contains a snapshot of the farm state.
	MaxResumeBytes = 1 << 30
	// MaxReceiptBytes limits the size of a receipt file, including the command that the receipt is for.
	MaxReceiptBytes = 1 << 20
)
