//go:build !linux

package platform

import (
	"errors"
	"net"
	"os"
	"syscall"
)

// RestartSignal has no use here, because no node runs.
var RestartSignal = os.Interrupt

// EndWithParent returns no attributes. Only nodes and safes need them.
func EndWithParent(syscall.Signal) *syscall.SysProcAttr { return nil }

// EndWithParentOnly is EndWithParent.
func EndWithParentOnly(syscall.Signal) *syscall.SysProcAttr { return nil }

// FindPeerUID needs Linux.
func FindPeerUID(net.Conn) (uint32, error) { return 0, errors.ErrUnsupported }
