package escrow

const (
	// MaxNameBytes is the maximum length of an account name. A name must fit on one line of a table.
	MaxNameBytes = 128

	// MaxAccounts is the maximum number of accounts. Each participant and each live build has one. An account
	// takes about 180 bytes, so several snapshots of a full ledger fit in memory.
	MaxAccounts = 1 << 20

	// MaxTransfers is the maximum number of remembered transfer ids, both pending and finished. A build uses
	// fewer than 64 ids, which are retired when the build ends.
	MaxTransfers = 1 << 23

	// MaxParts limits the number of payments in one Post. A Post for a build with k validators pays the
	// auction's winner, up to 4k+2 rebuilds (7k+3 for a varied build), the auctioneer, an uploader and the
	// treasury. The number k is at most a few dozen.
	MaxParts = 1 << 10
)
