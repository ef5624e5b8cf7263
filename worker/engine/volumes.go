package engine

import (
	"context"

	"gavel/cas/inputcache"
	"gavel/sandbox"
)

// Volumes returns the value of inputcache.Config.Volumes for a runner. A volume is an input tree that is stored as one
// mountable file system image. The result is nil if this kind of runner never supports volumes. If they fail only on
// this machine, the callback `say` gets the reason.
func Volumes(ctx context.Context, r sandbox.Runner, say func(string)) inputcache.VolumeUser {
	trier, ok := r.(sandbox.InputsTrier)
	if !ok {
		return nil
	}
	return &volumeUser{try: func(dir string) error { return trier.TryInputs(ctx, dir) }, say: say}
}

type volumeUser struct {
	try func(dir string) error
	say func(string)
}

// TryVolume implements inputcache.VolumeUser.
func (u *volumeUser) TryVolume(dir string) error { return u.try(dir) }

// NoVolumes implements inputcache.VolumeUser.
func (u *volumeUser) NoVolumes(why error) {
	u.say("many small inputs are written file by file, which is slower than one volume: " + why.Error())
}
