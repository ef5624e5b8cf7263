package sandbox

// Some runners map the sandbox's user and group ids to a range of host ids. IDBase is the first id of that
// range, and IDs is its length: id n in the sandbox is id IDBase+n on the host. No login, service or other
// tool uses this range. All such runners use the same range, so they can share unpacked images.
const (
	IDBase = 0x7a7a0000
	IDs    = 65536
)
