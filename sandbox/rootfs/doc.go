// Package rootfs unpacks images into directories, removes such directories, keeps a Store
// of unpacked images within a size limit, and writes an image as an archive for docker
// load. It never downloads anything, never runs anything of an image, and never makes a
// device. Whatever the layers contain, it never writes outside the directory that it was
// given. A directory with a final name is complete and has the digests that its image
// names. Everything else has a temporary name, and a sweep removes it.
//
// How layers are read where tools differ:
//
//   - A whiteout hides what lower layers have under its name. An opaque marker hides what
//     they have below its directory. Both work wherever they stand in the layer, and what
//     the same layer has there stays. A whiteout without a file to hide does nothing.
//   - If the path of an entry leads through a symlink of its own layer, the entry is
//     written where the symlink leads inside the root. A symlink that leads nowhere is
//     refused. If the path leads through a symlink or file of a lower layer, a new
//     directory replaces that, as overlayfs would show it.
//   - A hard link's target must exist. Symlinks on the way to it are followed inside the
//     root.
//   - Files that aufs kept for itself at the top of a layer are left out. If hard links
//     lead to them, they are copied.
//   - Devices, fifos and sockets are left out, and so are hard links to them, because a
//     sandbox has its own /dev. They still hide the files that they would have replaced.
//   - The extended attributes user.* are kept, and for root also security.capability.
//     Attributes for overlays (user.overlay.*) and for the machine's own policy are not.
//   - Set-user and set-group bits are kept. So mount roots nosuid, and close their parent
//     directory to other users, as a Store does.
//   - Directories without an entry of their own get the mode 0755, the owner root and the
//     time 0. All directories keep the time of their entry, even if files are added later.
package rootfs
