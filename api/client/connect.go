// Package client is how a Go program uses a farm: it submits a directory to be built, waits,
// downloads what came out, and says what became of it. The commands of gavel do all that
// through this package. It never prints: what a person may want to know goes to the farm's
// Say and Moving. Errors of package refusal mean that nothing was submitted or changed.
//
//	farm, err := client.Connect(ctx, "farm")
//	order, err := client.NewOrder("src", []string{"make"}, "app")
//	id, err := farm.Submit(ctx, order)
//	report, err := farm.Wait(ctx, id, nil)
//	err = farm.Download(ctx, id, "out")
package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc"

	"gavel/api"
	"gavel/api/client/access"
	"gavel/api/client/farmdir"
	"gavel/api/client/upload"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/api/seal"
	"gavel/cas"
	"gavel/cas/client"
	"gavel/internal/recoveries"
	"gavel/internal/retry"
)

// Signer adapts a key from a file or a KMS to api.Signer.
type Signer = access.Signer

// Farm is a connection to a farm, with the account for which it sends commands.
type Farm struct {
	*api.Client
	// Dir is the farm's directory. Of a farm that was named by its address, it is the directory
	// in which this user's attestations are kept.
	Dir  farmdir.Dir
	File *farmdir.File
	// logKey is the path of the key to which this account's logs are encrypted. The file may
	// not exist yet. If the key came as a line, lineLogKey was in it.
	logKey     string
	lineLogKey *seal.PrivateKey
	again      string // see Again
	// account is the account to which the signing key belongs.
	account [32]byte
	signer  api.Signer
	// Observer is told what happens during calls. Set it before the first call.
	upload.Observer
}

// Signer signs with this account's key.
func (f *Farm) Signer() api.Signer { return f.signer }

// owns reports whether this account submitted a build.
func (f *Farm) owns(b *gavelv1.Build) bool { return bytes.Equal(b.Requester, f.account[:]) }

// hidden explains why a blob of a build was not found: only the account that submitted the
// build can see it.
func (f *Farm) hidden(b *gavelv1.Build, err error) error {
	if !errors.Is(err, cas.ErrNotFound) || f.owns(b) {
		return err
	}
	return refusal.Because(fmt.Errorf("build %x was submitted with another key, and only that account can see its results: give that key with --key", b.Id[:6]))
}

// Connect connects to a farm, as the owner of the key in $GAVEL_KEY, or else as its requester. farm
// is the farm's directory, or one or more addresses with commas between them. If it is empty, the
// farm is that of $GAVEL_FARM, else ./farm, else that of gavel login.
func Connect(ctx context.Context, farm string) (*Farm, error) {
	return ConnectKey(ctx, farm, "")
}

// ConnectAs connects as the owner of a key in the farm's directory keys/, or as Connect does if
// name is empty. If the farm is named by its address, the key is that of $GAVEL_KEY or gavel login.
// $GAVEL_KEY also stands in for a key that the directory lacks, as that of a coordinator that has joined.
func ConnectAs(ctx context.Context, farm, name string) (*Farm, error) {
	at, err := access.Locate(farm)
	if err != nil {
		return nil, err
	}
	if name == "" || at.Dir == "" {
		return ConnectKey(ctx, farm, "")
	}
	if _, err := os.Stat(at.Dir.Key(name)); err != nil && os.Getenv(access.KeyVariable) != "" {
		return ConnectKey(ctx, farm, "")
	}
	return ConnectKey(ctx, farm, at.Dir.Key(name))
}

// ConnectKey connects as the owner of a key: a file, a line of gavel keys export, or a key in a KMS.
// If key is empty, it is that of $GAVEL_KEY, else that of gavel login or of the farm's requester.
func ConnectKey(ctx context.Context, farm, key string) (*Farm, error) {
	at, err := access.Locate(farm)
	if err != nil {
		return nil, err
	}
	return ConnectAt(ctx, at, key)
}

// ConnectAt is ConnectKey for a farm that was located.
func ConnectAt(ctx context.Context, at *access.Place, key string) (*Farm, error) {
	connect := toDir
	if at.Dir == "" {
		connect = toAddress
	}
	f, err := connect(ctx, at, cmp.Or(key, os.Getenv(access.KeyVariable)))
	if err != nil {
		return nil, err
	}
	if at.Dir != "" || at.Named {
		f.again = " --farm " + at.String()
	}
	if key != "" {
		f.again += " --key " + access.Shown(key)
	}
	return f, nil
}

// Again has the flags with which another command reaches the same farm with the same key, each with
// a space before it. Settings that commands find by themselves are not among them, and neither is
// the text of a key.
func (f *Farm) Again() string { return f.again }

// ConnectAdmin connects as the owner of a key, or as the farm's admin if key is empty.
func ConnectAdmin(ctx context.Context, farm, key string) (*Farm, error) {
	if key != "" {
		return ConnectKey(ctx, farm, key)
	}
	return ConnectAs(ctx, farm, farmdir.KeyAdmin)
}

// toDir connects to the farm of a directory.
func toDir(ctx context.Context, at *access.Place, named string) (*Farm, error) {
	dir := at.Dir
	file, err := dir.Read()
	if err != nil {
		return nil, err
	}
	if named == "" && file.Requester.Key == "" {
		return nil, refusal.Because(fmt.Errorf("%s has no requester's key: nothing was sent. Give a key with --key or in GAVEL_KEY", dir))
	}
	key, err := access.LoadKey(ctx, cmp.Or(named, file.Requester.Key))
	if errors.Is(err, fs.ErrPermission) && (named == "" || named == file.Requester.Key) {
		return nil, refusal.Because(notYours(dir, file.Requester.Key))
	}
	if err != nil && named == dir.Key(farmdir.KeyAdmin) && (errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist)) {
		return nil, refusal.Because(notAdmin(err))
	}
	if err != nil {
		return nil, refusal.Because(fmt.Errorf("%w. Nothing was sent", err))
	}
	o := api.Options{Endpoints: file.Endpoints, Secure: file.Secure, Signer: key}
	if err := dir.Trust(&o); err != nil {
		return nil, err
	}
	if key.Cluster != [32]byte{} && key.Cluster != o.Cluster {
		return nil, refusal.Because(fmt.Errorf("the key is for farm %x, and the farm in %s is %x. Nothing was sent. Give a key of that farm with --key", key.Cluster[:4], dir, o.Cluster[:4]))
	}
	dir.Follow(&o, nil) // a user who may not write there asks the farm each time
	o.Recoveries = func() [][32]byte { return append(recoveries.Accepted(string(dir)), at.Recoveries...) }
	if err := reachable(ctx, o.Addresses()); err != nil {
		return nil, refusal.NoFarm(fmt.Errorf("the farm in %s does not answer at %s (%w). Everything that it accepted is safe in its directory. Start it with `%s`",
			dir, strings.Join(o.Addresses(), ", "), err, dir.Start()))
	}
	c, err := api.Dial(ctx, o)
	if api.Unaccepted(err) {
		return nil, refusal.Because(fmt.Errorf("%w. Nothing was sent", err))
	}
	if err != nil {
		return nil, refusal.NoFarm(dir.Advise(refusal.Plain(err)))
	}
	f := &Farm{Client: c, Dir: dir, File: file, logKey: file.Requester.LogKey, lineLogKey: key.LogKey, account: key.ID, signer: key}
	if named != "" && !strings.Contains(key.File, "://") {
		f.logKey = key.File + access.LogKeySuffix
	}
	return f, nil
}

// ReachTimeout limits how long gavel tries to reach a farm that refuses connections at all its
// addresses. Calls to a farm wait longer, but people should soon be told that a farm is not
// running.
const ReachTimeout = 3 * time.Second

// reachable returns as soon as one endpoint accepts a connection. It asks all at the same time, so
// one whose machine is gone costs nothing.
func reachable(ctx context.Context, endpoints []string) error {
	ctx, cancel := context.WithTimeout(ctx, ReachTimeout)
	defer cancel()
	answers := make(chan error, len(endpoints))
	for _, e := range endpoints {
		go func() { answers <- accepted(ctx, e) }()
	}
	last := errors.New("farm.json names no endpoint")
	for range endpoints {
		if last = <-answers; last == nil {
			return nil
		}
	}
	return last
}

// accepted returns when an endpoint accepts a connection, or why it did not until ctx ended.
func accepted(ctx context.Context, endpoint string) error {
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

// blobs is the farm's blob store as this account sees it.
func (f *Farm) blobs() (*client.Client, error) {
	return client.New([]grpc.ClientConnInterface{f.BlobConn()}, client.Options{})
}

// images is the farm's store of images.
func (f *Farm) images() (*client.Client, error) {
	return client.New([]grpc.ClientConnInterface{f.BlobConn()}, client.Options{Instance: api.ImagesInstance})
}
