package pid1

// nativeIDCalls is empty, because this architecture has no older variants of the system calls that take user or group
// ids.
var nativeIDCalls []idCall
