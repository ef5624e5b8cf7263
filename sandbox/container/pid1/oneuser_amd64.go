package pid1

import "golang.org/x/sys/unix"

// nativeIDCalls are the older forms, which this architecture still has.
var nativeIDCalls = []idCall{{unix.SYS_CHOWN, []uint32{1, 2}}, {unix.SYS_LCHOWN, []uint32{1, 2}}}
