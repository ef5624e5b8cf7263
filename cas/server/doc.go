// Package server serves a blob store over gRPC, as REAPI v2's ContentAddressableStorage and ByteStream. It does not
// decide who may see a blob: each call goes through the visibility.View of the caller's account. Messages, batches and
// unfinished uploads are limited. An error describes only the caller's own request, never another account or the
// machine.
package server
