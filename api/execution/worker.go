package execution

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/api/action"
)

// workerPrefix begins the name of the worker in a result. A build has several workers, and what
// they have in common is the build.
const workerPrefix = "gavel build "

// directPrefix begins the name of the worker in a direct answer, which has no build yet.
const directPrefix = "gavel direct answer of "

// WorkerOf names a build where REAPI names a worker.
func WorkerOf(id [32]byte) string { return workerPrefix + hex.EncodeToString(id[:]) }

// rowInfix stands between a build and the number of an action that it has built with others.
const rowInfix = " action "

// RowOf names an action of a shift where REAPI names a worker.
func RowOf(id [32]byte, row int) string { return WorkerOf(id) + rowInfix + strconv.Itoa(row) }

// BuildOf returns the build that WorkerOf or RowOf named. row is -1 if it was WorkerOf.
func BuildOf(worker string) (id [32]byte, row int, err error) {
	name, number, inShift := strings.Cut(worker, rowInfix)
	row = -1
	if inShift {
		row, err = strconv.Atoi(number)
	}
	raw, bad := hex.DecodeString(strings.TrimPrefix(name, workerPrefix))
	if err != nil || bad != nil || len(raw) != len(id) || !strings.HasPrefix(worker, workerPrefix) || inShift && (row < 0 || row >= action.MaxRows) {
		return id, 0, fmt.Errorf("%.100q names no build of this farm", worker)
	}
	return [32]byte(raw), row, nil
}

// cacheless reports whether an action's result must not be kept.
func cacheless(raw []byte) bool {
	var m repb.Action
	return proto.Unmarshal(raw, &m) != nil || m.DoNotCache
}
