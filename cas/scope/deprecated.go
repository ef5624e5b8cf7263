//go:build linux

package scope

import "gavel/cas/disk"

// OpenAccounts opens the record in dir of which account may read which blobs. It creates the directory if necessary.
// Several processes can share the record.
func OpenAccounts(dir string) (*Accounts, error) { return openAlone(dir, "") }

// OpenJournaled is OpenAccounts.
//
// Deprecated: grants share their syncs without a journal.
func OpenJournaled(dir string, _ *disk.Journal) (*Accounts, error) { return openAlone(dir, "") }

// OpenListed is like OpenAccounts. It also imports the read permissions that an earlier release stored in the directory
// `listed`.
//
// Deprecated: grants need no lists.
func OpenListed(dir, listed string, _ *disk.Journal) (*Accounts, error) {
	return openAlone(dir, listed)
}
