package connect

import (
	"context"
	"os"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/project/jobfile"
)

// These functions serve the commands whose arguments may also be files.

// IsJob reports whether gavel.toml has a job or a matrix with a name. It asks no farm.
func IsJob(name string) bool {
	_, jobs, _ := load()
	named, unknown := jobfile.Named(jobs, []string{name})
	return unknown == nil && len(named) > 0
}

// IsAbsent reports whether no file or directory has a name.
func IsAbsent(name string) bool {
	_, err := os.Lstat(name)
	return err != nil
}

// BuildIDs connects to a farm, and returns the id in hex of the build that each name stands for. It returns a name unchanged
// if the function `isBuild` accepts it, unless a job has that name.
func BuildIDs(ctx context.Context, term *cli.Terminal, farm, key string, isBuild func(string) bool, names ...string) ([]string, error) {
	var f *client.Farm
	var ids []string
	for _, name := range names {
		if isBuild(name) && !IsJob(name) {
			ids = append(ids, name)
			continue
		}
		if f == nil {
			var err error
			if f, err = client.ConnectKey(ctx, farm, key); err != nil {
				return nil, err
			}
			defer f.Close()
		}
		id, err := FindBuild(ctx, f, term, name)
		if err != nil {
			return nil, err
		}
		ids = append(ids, client.SHA256(id[:]).Encoded())
	}
	return ids, nil
}
