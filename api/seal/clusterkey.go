package seal

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// ClusterKey encrypts the cluster's signing key for a coordinator that joins the farm.
func ClusterKey(to *build.Coordinator, cluster build.ID, key []byte) ([]byte, error) {
	return sealTo(to.SealKey, clusterKeyInfo(cluster, to.ID), key)
}

// OpenClusterKey decrypts a message that ClusterKey encrypted. The error wraps ErrOpen.
func OpenClusterKey(key *PrivateKey, cluster, coordinator build.ID, sealed []byte) ([]byte, error) {
	return open(key, clusterKeyInfo(cluster, coordinator), sealed)
}

func clusterKeyInfo(cluster, coordinator build.ID) []byte {
	return wire.NewHasher("welcome").Fixed(cluster).Fixed(coordinator).Preimage()
}
