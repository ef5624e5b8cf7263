// Package farmtls encrypts the traffic between coordinators, workers and clients on different machines. Each coordinator
// creates a TLS certificate when it starts, and signs it with its identity key, so no certificate authority is needed
// and nothing expires. The package never decides which coordinators belong to a farm: its callers specify whom they
// accept. Raft always uses TLS. gRPC uses plain text only within one machine, where tokens identify the callers.
package farmtls
