package pid1

import "golang.org/x/sys/unix"

// nativeIDCalls lists the older variants of the system calls that take user or group ids, which exist on this
// architecture.
var nativeIDCalls = []idCall{{unix.SYS_CHOWN, []uint32{1, 2}}, {unix.SYS_LCHOWN, []uint32{1, 2}}}
