package platform

import (
	"errors"
	"net"
	"os"
	"syscall"
)

// RestartSignal asks a node to restart when the others can do without it.
var RestartSignal os.Signal = syscall.SIGUSR1

// EndWithParent returns the attributes of a child that gets a signal when this process ends.
func EndWithParent(signal syscall.Signal) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: signal}
}

// EndWithParentOnly is EndWithParent for a child that Ctrl-C doesn't reach.
func EndWithParentOnly(signal syscall.Signal) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: signal}
}

// FindPeerUID returns the user of the process at the other end of a Unix socket.
func FindPeerUID(conn net.Conn) (uint32, error) {
	socket, isUnix := conn.(*net.UnixConn)
	if !isUnix {
		return 0, errors.ErrUnsupported
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return 0, err
	}

	var peer *syscall.Ucred
	var errPeer error
	err = raw.Control(func(fd uintptr) {
		peer, errPeer = syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
	})
	if err = errors.Join(err, errPeer); err != nil {
		return 0, err
	}
	return peer.Uid, nil
}
