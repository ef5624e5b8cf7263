package farmdir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"gavel/api"
	"gavel/internal/base/recoveryids"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// maxRostersBytes limits the size of the file of rosters (lists of coordinators). It is enough for build.MaxRosters
// rosters of the largest size.
const maxRostersBytes = 32 << 20

// Rosters returns the path of the file in which clients save the farm's membership changes. The file does not exist
// until the first change.
func (d Dir) Rosters() string { return filepath.Join(string(d), "rosters.bin") }

// Remembered returns the membership changes that are saved in d.Rosters, without verifying them. It returns none if the
// file cannot be read, because every coordinator can supply them again.
func (d Dir) Remembered() (chain build.Rosters) {
	raw, err := ReadFile(d.Rosters(), maxRostersBytes)
	if err != nil || wire.Decode(raw, &chain) != nil {
		return nil
	}
	return chain
}

// Follow configures o so that the connection tracks the farm's membership changes, and saves them in d for the next
// connection. If failed is not nil, it is called when they cannot be written.
func (d Dir) Follow(o *api.Options, failed func(error)) {
	o.Follow, o.Rosters = true, d.Remembered()
	o.Recoveries = func() []build.ID { return recoveryids.Accepted(string(d)) }
	o.Remember = func(chain build.Rosters) {
		n := len(chain)
		if have := d.Remembered(); len(have) >= n && have[n-1].GroupKey == chain[n-1].GroupKey && len(have) > len(o.Rosters) {
			return // another process has written at least as much meanwhile
		}
		err := os.MkdirAll(string(d), 0o700)
		if err == nil {
			err = WriteFile(d.Rosters(), wire.Encode(&chain), 0o644)
		}
		if err != nil && failed != nil {
			failed(err)
		}
	}
}

// Advise adds advice to the error of a connection that the method Follow has configured. It does so if a server was not
// recognised as a coordinator, and this directory has saved changes to the list of coordinators. The farm may have lost
// those changes, as after a restore from an older copy. The advice is to delete the saved changes.
func (d Dir) Advise(err error) error {
	var amongOthers interface{ MetStranger() } // the error of several servers, of which one was a stranger
	if !errors.Is(err, api.ErrStranger) && !errors.As(err, &amongOthers) || len(d.Remembered()) == 0 {
		return err
	}
	return fmt.Errorf("%w. If the farm was restored from an older copy of its directories, delete %s", err, d.Rosters())
}
