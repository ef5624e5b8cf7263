package commands

import (
	"cmp"
	"context"
	"encoding/hex"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/connect"
	keyscmd "gavel/cmd/gavel/keys"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
	"gavel/verify/keys"
)

// CompletionTimeout limits how long somebody who pressed TAB waits for the farm.
const CompletionTimeout = time.Second

// farmCompleter completes a flag's value, or a command's first arguments, with names that it fetches from the farm.
type farmCompleter struct {
	names   func(ctx context.Context, f *client.Farm) ([]cobra.Completion, error)
	maximum int  // how many arguments are such names; 0 for a flag, and if there is no limit
	jobs    bool // the jobs of gavel.toml are offered too
	files   bool // this argument or the next can also be a file
}

// askedFlags maps a flag's name to its completer, for the flags whose values are fetched from the farm.
var askedFlags = map[string]farmCompleter{
	"pool":   {names: poolNames},
	"shares": {names: poolNames},
	"image": {names: func(ctx context.Context, f *client.Farm) ([]cobra.Completion, error) {
		names, err := imageNames(ctx, f)
		return append(names, cobra.CompletionWithDesc("host", "the machine's own tools")), err
	}},
	"to": {names: accountNames}, "from": {names: accountNames},
}

// oneBuild completes the single argument of a command that takes a build or a job.
var oneBuild = farmCompleter{names: buildNames, maximum: 1, jobs: true}

// askedArguments maps a command's name to the completer of its arguments, for the commands whose arguments are jobs or
// names from the farm.
var askedArguments = map[string]farmCompleter{
	"status": oneBuild, "download": oneBuild, "logs": oneBuild, "explain": oneBuild,
	"cancel": {names: buildNames, jobs: true}, "wait": {names: buildNames, jobs: true}, "diff": {names: buildNames, maximum: 2, jobs: true, files: true},
	"run":        {jobs: true},
	"image show": {names: imageNames, maximum: 1}, "image rm": {names: imageNames, maximum: 1},
	"pool show": {names: poolNames, maximum: 1}, "pool verify": {names: poolNames, maximum: 1},
	"account grant": {names: accountNames, maximum: 1}, "account mint": {names: accountNames, maximum: 1}, "account burn": {names: accountNames, maximum: 1},
	"worker unstake": {names: workerNames, maximum: 1}, "account deposit": {names: accountNames, maximum: 1}, "account transfer": {names: accountNames, maximum: 1},
	"worker reinstate": {names: workerNames, maximum: 1},
	"worker drain":     {names: workerNames, maximum: 1}, "worker remove": {names: workerNames, maximum: 1}, "worker stake": {names: workerNames, maximum: 1}, "worker kind": {names: workerNames},
	"keys history": {names: keyNames, maximum: 1}, "keys revoke": {names: keyNames, maximum: 1}, "keys rotate": {names: keyNames, maximum: 1, files: true},
}

// complete implements cobra.CompletionFunc.
func (a farmCompleter) complete(c *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
	directive := cobra.ShellCompDirectiveNoFileComp
	if a.files {
		directive = cobra.ShellCompDirectiveDefault
	}
	if a.maximum > 0 && len(args) >= a.maximum {
		return nil, directive
	}
	var names []cobra.Completion
	if a.jobs {
		for _, job := range connect.ProjectJobs() {
			names = append(names, cobra.CompletionWithDesc(job, "job"))
		}
	}
	if a.names != nil {
		names = append(names, a.ask(c)...)
	}
	return slices.DeleteFunc(names, func(name cobra.Completion) bool {
		word, _, _ := strings.Cut(name, "\t")
		return !strings.HasPrefix(word, typed) || slices.Contains(args, word)
	}), directive
}

// ask returns the names that the farm knows. If no farm answers in time, it returns none and
// prints no error, because the error would appear in the line that is being typed.
func (a farmCompleter) ask(c *cobra.Command) []cobra.Completion {
	ctx, cancel := context.WithTimeout(c.Context(), CompletionTimeout)
	defer cancel()
	f, err := connectSilently(ctx, flagOf(c, "farm"), flagOf(c, "key"))
	if err != nil {
		return nil
	}
	defer f.Close()
	names, err := a.names(ctx, f)
	if err != nil {
		return nil
	}
	return names
}

// flagOf returns the value of a flag, or "" if the command has no flag of that name.
func flagOf(c *cobra.Command, name string) string {
	if f := c.Flag(name); f != nil {
		return f.Value.String()
	}
	return ""
}

// connectSilently connects like client.ConnectKey, but never prompts. It fails if the key's passphrase would have to be
// typed.
func connectSilently(ctx context.Context, flag, key string) (*client.Farm, error) {
	at, err := logins.Locate(flag)
	if err != nil {
		return nil, err
	}
	path := cmp.Or(key, at.WorkerKey, os.Getenv(logins.KeyVariable), at.Key)
	if path == "" && at.Dir != "" {
		file, err := at.Dir.Read()
		if err != nil {
			return nil, err
		}
		path = file.Requester.Key
	}
	content, _ := farmdir.ReadFile(path, farmdir.MaxFarmFileBytes) // a line is no file
	if keys.Encrypted(content) && os.Getenv(keys.PasswordVariable) == "" && os.Getenv(keys.PasswordFileVariable) == "" {
		return nil, keys.ErrPassphrase
	}
	return client.ConnectKey(ctx, flag, key)
}

func poolNames(ctx context.Context, f *client.Farm) (names []cobra.Completion, _ error) {
	info, err := f.Info(ctx)
	if err != nil {
		return nil, err
	}
	for _, p := range info.Pools {
		names = append(names, cobra.CompletionWithDesc(p.Name, p.Lane))
	}
	return names, nil
}

func imageNames(ctx context.Context, f *client.Farm) (names []cobra.Completion, _ error) {
	answer, err := f.Farm().Images(ctx, &gavelv1.ImagesRequest{})
	if err != nil {
		return nil, err
	}
	for _, i := range answer.Images {
		for _, name := range i.Names {
			names = append(names, cobra.CompletionWithDesc(name, i.Platform))
		}
	}
	return names, nil
}

// buildNames returns the ids of the newest builds, shortened as other commands print them.
func buildNames(ctx context.Context, f *client.Farm) (names []cobra.Completion, _ error) {
	answer, err := f.Farm().ListBuilds(ctx, &gavelv1.ListBuildsRequest{Limit: client.ListedBuilds})
	if err != nil {
		return nil, err
	}
	for _, b := range answer.Builds {
		names = append(names, cobra.CompletionWithDesc(client.ShortID(hex.EncodeToString(b.Id)), endOf(b)))
	}
	return names, nil
}

// endOf returns "FAILED" if a build's command failed, and otherwise the build's verdict or, without one, its state.
func endOf(b *gavelv1.Build) string {
	if b.Status != "" && client.Failure(b.Status, b.ExitCode) != "" {
		return "FAILED"
	}
	return cmp.Or(b.Verdict, b.State)
}

func accountNames(ctx context.Context, f *client.Farm) (names []cobra.Completion, _ error) {
	answer, err := f.Farm().Accounts(ctx, &gavelv1.AccountsRequest{})
	if err != nil {
		return nil, err
	}
	for _, a := range answer.Accounts {
		names = append(names, cobra.CompletionWithDesc(a.Name, a.Role))
	}
	return names, nil
}

func workerNames(ctx context.Context, f *client.Farm) (names []cobra.Completion, _ error) {
	workers, err := f.Workers(ctx)
	if err != nil {
		return nil, err
	}
	for _, w := range workers {
		names = append(names, cobra.CompletionWithDesc(w.Name, w.State))
	}
	return names, nil
}

// keyNames returns the accounts whose keys can change, and the name of the cluster's key.
func keyNames(ctx context.Context, f *client.Farm) ([]cobra.Completion, error) {
	names, err := accountNames(ctx, f)
	return append(names, keyscmd.ClusterName), err
}
