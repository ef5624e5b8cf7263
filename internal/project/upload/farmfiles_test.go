//go:build linux

package upload_test

import (
	"gavel/internal/project/upload"
	"gavel/internal/testkit/farmfiles"
)

// The tests inside the package cannot import the kit, because a coordinator's pages import the client.
func init() { upload.NewFarmFiles = farmfiles.New }
