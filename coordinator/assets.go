package coordinator

import (
	"gavel/cas/remote"
	"gavel/coordinator/downloadcache"
	"gavel/coordinator/reapiserver"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// assetServer creates the Remote Asset API server. It authenticates callers as the Remote Execution API does.
func (n *node) assetServer(files *stores, reapi *reapiserver.Service) *downloadcache.Server {
	sizeOf := func(_ build.ID, hash string) (int64, bool, error) { return files.here.blobs.SizeOf(hash) }
	if remote.Is(n.config.Store) {
		sizeOf = files.here.accounts.SizeOf
	}
	return downloadcache.New(downloadcache.Config{
		Records: files.assets, Blobs: files.access, Blake3: files.names, Caller: reapi.Caller, SizeOf: sizeOf, Log: n.log,
		Teammate: func(account build.ID, rule string) (m raftfsm.Teammate) {
			n.fsm.Read(func(st *raftfsm.State) { m = st.Teammate(account, rule) })
			return m
		},
	})
}
