package node

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// hasHungUp reports whether the other end has closed a connection. It reads nothing, and is false if it can't tell.
func hasHungUp(conn net.Conn) (isClosed bool) {
	socket, isSocket := conn.(syscall.Conn)
	if !isSocket {
		return false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return false
	}

	err = raw.Control(func(fd uintptr) {
		ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
		isClosed = err == nil && ready > 0
	})
	return isClosed || err != nil // this end has closed it
}
