package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/kballard/go-shellquote"
	"google.golang.org/grpc"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/api/seal"
	"gavel/cas"
	"gavel/cas/client"
	"gavel/internal/base/dialer"
	"gavel/internal/base/recoveryids"
	"gavel/internal/base/retry"
	"gavel/internal/base/webproxy"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
	"gavel/internal/project/upload"
)

// Farm is a connection to a farm, with the account for which it sends commands.
type Farm struct {
	*api.Client
	// Dir is the farm's directory. For a farm that was given by its address, Dir is the local directory where this user's attestations are saved.
	Dir  farmdir.Dir
	File *farmdir.File
	// logKey is the path of the key file that decrypts this account's build logs. The file may not exist yet. lineLogKey
	// is used instead if the account's key was given as a line from gavel keys export, which includes a log key.
	logKey     string
	lineLogKey *seal.PrivateKey
	again      string // the command-line flags that Farm.Again returns
	chosen     bool   // see logins.Place.Chosen
	hasDir     bool   // the farm was given by its directory
	atWorker   bool   // the user named a worker's directory instead of the farm's
	self       identity
	signer     api.Signer
	// Observer receives messages and progress during calls. Set it before the first call.
	upload.Observer
}

// Signer returns the signer of this account's key.
func (f *Farm) Signer() api.Signer { return f.signer }

// explainHiddenBlob replaces a "not found" error for a blob of another account's build. The new error explains
// that only the account that submitted the build can see the blob. Other errors are returned unchanged.
func (f *Farm) explainHiddenBlob(ctx context.Context, b *gavelv1.Build, err error) error {
	if !errors.Is(err, cas.ErrNotFound) {
		return err
	}
	if me, unknown := f.self.accountFor(ctx, b); unknown != nil || me.owns(b) {
		return err
	}
	return refusal.Because(fmt.Errorf("build %s was submitted with another key, and only that key's account can see the results: give that key with --key", shortBuild(b)))
}

// Connect connects to a farm with the default key; see ConnectKey. `farm` is the directory of the farm or of one of its workers, or a
// comma-separated list of addresses. If `farm` is empty, Connect tries $GAVEL_FARM, then ./farm, then the farm that gavel login saved.
func Connect(ctx context.Context, farm string) (*Farm, error) {
	return ConnectKey(ctx, farm, "")
}

// ConnectAs connects with the named key from keys/ in the farm's directory. If name is empty, ConnectAs acts like
// Connect. If the farm is given by its address, the key comes from $GAVEL_KEY or gavel login. $GAVEL_KEY is also
// used if the directory lacks the key, as on a coordinator that joined later.
func ConnectAs(ctx context.Context, farm, name string) (*Farm, error) {
	at, err := logins.Locate(farm)
	if err != nil {
		return nil, err
	}
	if name != "" && at.Dir == "" && at.WorkerKey != "" { // a worker's directory: prefer $GAVEL_KEY, since the worker's key is unlikely to be `name`
		return ConnectAt(ctx, at, os.Getenv(logins.KeyVariable))
	}
	if name == "" || at.Dir == "" {
		return ConnectKey(ctx, farm, "")
	}
	if _, err := os.Stat(at.Dir.Key(name)); err != nil && os.Getenv(logins.KeyVariable) != "" {
		return ConnectKey(ctx, farm, "")
	}
	return ConnectKey(ctx, farm, at.Dir.Key(name))
}

// ConnectKey connects with a key, which is a file, a line from gavel keys export, or a key in a KMS. If key is empty, it uses the first
// of: the worker's key if `farm` is a worker's directory, $GAVEL_KEY, and the key that gavel login saved or the farm's requester key.
func ConnectKey(ctx context.Context, farm, key string) (*Farm, error) {
	at, err := logins.Locate(farm)
	if err != nil {
		return nil, err
	}
	return ConnectAt(ctx, at, key)
}

// ConnectAt is like ConnectKey, but takes the farm's location as logins.Locate returned it.
func ConnectAt(ctx context.Context, at *logins.Place, key string) (*Farm, error) {
	connect := connectToDir
	if at.Dir == "" {
		connect = connectToAddress
	}
	f, err := connect(ctx, at, cmp.Or(key, at.WorkerKey, os.Getenv(logins.KeyVariable)))
	if err != nil {
		return nil, err
	}
	f.atWorker = at.WorkerKey != ""
	f.chosen = at.Chosen()
	f.hasDir = at.Dir != ""
	if at.Dir != "" || at.Named {
		f.again = " --farm " + shellquote.Join(at.String())
	}
	if key != "" {
		f.again += " --key " + shellquote.Join(logins.Shown(key))
	}
	return f, nil
}

// Again returns the command-line flags that another gavel command needs in order to reach the same farm with the same
// key. Each flag has a leading space. The result omits settings that commands find by themselves, and never includes a
// secret key.
func (f *Farm) Again() string { return f.again }

// ConnectAdmin connects as the owner of a key, or as the farm's admin if key is empty.
func ConnectAdmin(ctx context.Context, farm, key string) (*Farm, error) {
	if key != "" {
		return ConnectKey(ctx, farm, key)
	}
	return ConnectAs(ctx, farm, farmdir.KeyAdmin)
}

// connectToDir connects to a farm that is given by its directory. `named` is the key to use; "" means the farm's requester key.
func connectToDir(ctx context.Context, at *logins.Place, named string) (*Farm, error) {
	dir := at.Dir
	file, err := dir.Read()
	if err != nil {
		return nil, err
	}
	if named == "" && file.Requester.Key == "" {
		return nil, refusal.Because(fmt.Errorf("%s has no requester key: nothing was sent. Give a key with --key or in GAVEL_KEY", dir))
	}
	key, err := logins.LoadKey(ctx, cmp.Or(named, file.Requester.Key))
	if errors.Is(err, fs.ErrPermission) && (named == "" || named == file.Requester.Key) {
		return nil, refusal.Because(requesterKeyError(dir, file.Requester.Key))
	}
	if err != nil && named == dir.Key(farmdir.KeyAdmin) && (errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist)) {
		return nil, refusal.Because(adminKeyError(err))
	}
	if err != nil {
		return nil, refusal.Because(fmt.Errorf("%w. Nothing was sent", err))
	}
	o := api.Options{Endpoints: file.Endpoints, Signer: key}
	if err := dir.Trust(&o); err != nil {
		return nil, err
	}
	if key.Cluster != [32]byte{} && key.Cluster != o.Cluster {
		return nil, refusal.Because(fmt.Errorf("the key is for farm %x, but the farm in %s is %x. Nothing was sent. Use --key with a key for the farm in that directory", key.Cluster[:4], dir, o.Cluster[:4]))
	}
	dir.Follow(&o, nil) // ignore errors from caching the rosters in dir: the next client can ask the farm again
	o.Recoveries = func() [][32]byte { return append(recoveryids.Accepted(string(dir)), at.Recoveries...) }
	o.MoreEndpoints = dir.Endpoints // a program that runs for long follows a farm that has moved
	if err := awaitReachable(ctx, &o); err != nil {
		return nil, refusal.NoFarm(fmt.Errorf("the farm in %s does not answer at %s (%w). All accepted work is safe in that directory. %s",
			dir, strings.Join(o.Addresses(), ", "), err, dir.AdviseSilence()))
	}
	c, err := api.Dial(ctx, o)
	if api.Unaccepted(err) {
		return nil, refusal.Because(fmt.Errorf("%w. Nothing was sent", err))
	}
	if err != nil {
		return nil, refusal.NoFarm(dir.Advise(refusal.Plain(err)))
	}
	f := &Farm{Client: c, Dir: dir, File: file, logKey: file.Requester.LogKey, lineLogKey: key.LogKey, self: identity{key.ID, c.Account}, signer: key}
	if named != "" && !strings.Contains(key.File, "://") {
		f.logKey = key.File + logins.LogKeySuffix
	}
	return f, nil
}

// ReachTimeout limits how long gavel tries to reach a farm that refuses connections at all its addresses. It is
// shorter than the timeout for calls, so that users learn quickly that the farm is not running.
const ReachTimeout = 3 * time.Second

// awaitReachable returns as soon as one endpoint accepts a connection. It tries all endpoints in parallel, so a dead machine
// causes no delay. It skips the check if an endpoint is behind a proxy, because api.Dial itself fails quickly when the
// proxy cannot connect. It also skips the check on a simulated network.
func awaitReachable(ctx context.Context, o *api.Options) error {
	if dialer.Of(ctx) != nil {
		return nil
	}
	endpoints := o.Addresses()
	if !o.NoProxy && slices.ContainsFunc(endpoints, func(e string) bool { return webproxy.For(e) != nil }) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, ReachTimeout)
	defer cancel()
	answers := make(chan error, len(endpoints))
	for _, e := range endpoints {
		go func() { answers <- waitForListener(ctx, e) }()
	}
	last := errors.New("farm.json lists no endpoint")
	for range endpoints {
		if last = <-answers; last == nil {
			return nil
		}
	}
	return last
}

// waitForListener dials an endpoint until it accepts a connection. If ctx ends first, it returns the last dial error.
func waitForListener(ctx context.Context, endpoint string) error {
	var last error
	for {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", endpoint)
		if err == nil {
			return c.Close()
		}
		if ctx.Err() == nil || last == nil {
			last = err
		}
		if !retry.Pause(ctx, 100*time.Millisecond) {
			return last
		}
	}
}

func (f *Farm) blobs() (*client.Client, error) {
	return client.New([]grpc.ClientConnInterface{f.BlobConn()}, client.Options{})
}

func (f *Farm) images() (*client.Client, error) {
	return client.New([]grpc.ClientConnInterface{f.BlobConn()}, client.Options{Instance: api.ImagesInstance})
}
