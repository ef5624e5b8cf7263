// Package oci is the sandbox.Runner that runs each command in a container of an OCI runtime
// that is installed on this machine, such as runc or crun. It needs no engine. It keeps its
// own unpacked images, and never downloads, builds or changes one. It uses only the layers
// of an image. When an owner starts again, it removes the containers, mounts, cgroups and
// runtime state that a killed worker of the same owner left.
//
// How a run works, and why:
//
//   - The container's users are mapped to a range of the machine's, from sandbox.IDBase on.
//     So even the container's root has no rights on the machine, and no process inside runs
//     as root. The runtime switches to that range before it mounts, so the range's root
//     must be able to reach what is mounted. That is why the mounts are below mountsDir,
//     which is closed to other users.
//   - The root is an overlay without an upper layer: mount points in front, then PID 1's
//     program, then the image. Nobody can write to it, not even the runtime, so images stay
//     as they were unpacked. An image may lack /proc or have a symlink of that name.
//   - The build directory is an overlay over the input tree, or a copy of that, on a tmpfs
//     of Limits.DiskBytes. It is mounted here and bound into the container.
//   - The runtime starts PID 1 (package container/pid1) and exits. PID 1's streams are
//     pipes to this process. When its standard input ends, for any reason, PID 1 ends, and
//     everything in the container with it.
package oci
