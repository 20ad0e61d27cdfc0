//go:build image

package image

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"testing"

	"github.com/google/go-tpm/tpm2"
	"golang.org/x/sys/unix"

	"strongroom.internal/tests/rig"
)

// tpmBus is a proxy between QEMU and swtpm. It records each command that reaches the TPM, also those of the kernel.
type tpmBus struct {
	mu        sync.Mutex
	exchanges []tpmExchange
	trap      *tpmTrap
}

// tpmExchange is a command and its response.
type tpmExchange struct{ command, response []byte }

// tpmTrap catches a command once.
type tpmTrap struct {
	command tpm2.TPMCC
	after   tpm2.TPMCC // the command that must come directly before it; 0: any
	// handle runs while the machine waits for the TPM. Unless it returns TPMRCSuccess, the command gets that error.
	handle func() tpm2.TPMRC
}

// A command and a response begin with a tag, their size, and a code.
const tpmSizeOffset, tpmCodeOffset, tpmHeaderSize = 2, 6, 10

var tpmCommandNames = map[tpm2.TPMCC]string{
	tpm2.TPMCCLoad: "Load", tpm2.TPMCCHMAC: "HMAC", tpm2.TPMCCFlushContext: "FlushContext", tpm2.TPMCCSign: "Sign",
	tpm2.TPMCCContextSave: "ContextSave", tpm2.TPMCCContextLoad: "ContextLoad",
	tpm2.TPMCCGetCapability: "GetCapability", tpm2.TPMCCGetRandom: "GetRandom",
}

func (e tpmExchange) code() tpm2.TPMCC {
	return tpm2.TPMCC(binary.BigEndian.Uint32(e.command[tpmCodeOffset:]))
}

func (e tpmExchange) result() tpm2.TPMRC {
	return tpm2.TPMRC(binary.BigEndian.Uint32(e.response[tpmCodeOffset:]))
}

func (e tpmExchange) String() string {
	return cmp.Or(tpmCommandNames[e.code()], fmt.Sprintf("%#x", uint32(e.code())))
}

// newTPMBus listens at a path for one run of QEMU, and connects it to swtpm's control socket.
func newTPMBus(t *testing.T, path, swtpmPath string) *tpmBus {
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
	rig.Check(t, err)
	t.Cleanup(func() { _ = listener.Close() })

	var swtpm *net.UnixConn
	await(t, func() (err error) {
		swtpm, err = net.DialUnix("unix", nil, &net.UnixAddr{Name: swtpmPath})
		return err
	})

	bus := &tpmBus{}
	go func() {
		defer swtpm.Close()
		if qemu, err := listener.AcceptUnix(); err == nil {
			defer qemu.Close()
			go func() { _, _ = io.Copy(qemu, swtpm) }()
			for bus.forwardControlMessage(qemu, swtpm) == nil {
			}
		}
	}()
	return bus
}

// forwardControlMessage passes one message on. With one of them, QEMU hands over the socket for the TPM's commands.
// The bus keeps that socket, and gives swtpm another one.
func (b *tpmBus) forwardControlMessage(qemu, swtpm *net.UnixConn) error {
	message, ancillary := make([]byte, 4096), make([]byte, unix.CmsgSpace(4))
	size, ancillarySize, _, _, err := qemu.ReadMsgUnix(message, ancillary)
	if err != nil {
		return err
	}
	if ancillarySize == 0 {
		_, err := swtpm.Write(message[:size])
		return err
	}

	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(pair[1])
	received := binary.NativeEndian.Uint32(ancillary[unix.CmsgLen(0):])
	go b.forwardCommands(os.NewFile(uintptr(received), "qemu"), os.NewFile(uintptr(pair[0]), "swtpm"))

	_, _, err = swtpm.WriteMsgUnix(message[:size], unix.UnixRights(pair[1]), nil)
	return err
}

// forwardCommands returns when one side has ended.
func (b *tpmBus) forwardCommands(qemu, swtpm *os.File) {
	defer qemu.Close()
	defer swtpm.Close()

	var previous tpm2.TPMCC
	for {
		command, err := readTPMMessage(qemu)
		if err != nil {
			return
		}

		exchange := tpmExchange{command: command}
		if refusal := b.runTrap(exchange.code(), previous); refusal != tpm2.TPMRCSuccess {
			header := tpm2.TPMRspHeader{Tag: tpm2.TPMSTNoSessions, Length: tpmHeaderSize, ResponseCode: refusal}
			exchange.response = tpm2.Marshal(header)
		} else if _, err = swtpm.Write(command); err == nil {
			exchange.response, err = readTPMMessage(swtpm)
		}
		if err != nil {
			return
		}

		previous = exchange.code()
		b.mu.Lock()
		b.exchanges = append(b.exchanges, exchange)
		b.mu.Unlock()
		if _, err := qemu.Write(exchange.response); err != nil {
			return
		}
	}
}

func readTPMMessage(from io.Reader) ([]byte, error) {
	header := make([]byte, tpmHeaderSize)
	if _, err := io.ReadFull(from, header); err != nil {
		return nil, err
	}

	size := int64(binary.BigEndian.Uint32(header[tpmSizeOffset:]))
	body, err := io.ReadAll(io.LimitReader(from, size-tpmHeaderSize))
	return append(header, body...), err
}

func (b *tpmBus) setTrap(trap tpmTrap) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.trap = &trap
}

func (b *tpmBus) runTrap(command, previous tpm2.TPMCC) tpm2.TPMRC {
	b.mu.Lock()
	defer b.mu.Unlock()

	trap := b.trap
	if trap == nil || trap.command != command || trap.after != 0 && trap.after != previous {
		return tpm2.TPMRCSuccess
	}
	b.trap = nil
	return trap.handle()
}

// takeExchanges returns what has crossed the bus since the last call.
func (b *tpmBus) takeExchanges() []tpmExchange {
	b.mu.Lock()
	defer b.mu.Unlock()

	taken := b.exchanges
	b.exchanges = nil
	return taken
}
