package platform

import (
	"slices"

	"golang.org/x/sys/unix"
)

// IsOnNetwork reports whether a path is on NFS, SMB or CephFS. It is false if that can't be found out.
func IsOnNetwork(path string) bool {
	remote := []uint32{unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CEPH_SUPER_MAGIC}

	var found unix.Statfs_t
	return unix.Statfs(path, &found) == nil && slices.Contains(remote, uint32(found.Type))
}
