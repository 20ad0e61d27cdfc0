package fence

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"strongroom.internal/cluster/machine"
)

// A connection carries one request and one reply. Each is the greeting, a big-endian uint32 length, and CBOR. No TLS
// record begins with the greeting's first byte.
const greeting = "strongroom fence v1\n"

const (
	maxMessage      = 1 << 20 // bytes
	exchangeTimeout = 2 * time.Second
)

// request without a notice or approvals only asks.
type request struct {
	Epoch     uint32              `cbor:"1,keyasint,omitempty"` // the newest that the sender knows
	Notice    *machine.StopNotice `cbor:"2,keyasint,omitempty"`
	Approvals [][]byte            `cbor:"3,keyasint,omitempty"` // operators' signatures that undo the stop
}

// reply is a node's own word about itself.
type reply struct {
	Cluster   string              `cbor:"1,keyasint"`
	Node      string              `cbor:"2,keyasint"`
	Epoch     uint32              `cbor:"3,keyasint,omitempty"` // the newest that it knows
	IsServing bool                `cbor:"4,keyasint,omitempty"`
	IsStopped bool                `cbor:"5,keyasint,omitempty"`
	Notice    *machine.StopNotice `cbor:"6,keyasint,omitempty"` // if Epoch is later than the request's
	Refusal   string              `cbor:"7,keyasint,omitempty"` // of the request's notice or approvals
}

var errNoMessage = errors.New("that isn't the cluster address of a node with release 1.9 or later")

func writeMessage(w io.Writer, message any) error {
	body := machine.Encode(message)
	_, err := w.Write(append(binary.BigEndian.AppendUint32([]byte(greeting), uint32(len(body))), body...))
	return err
}

func readMessage(r io.Reader, message any) error {
	var head [len(greeting) + 4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return fmt.Errorf("%w: %w", errNoMessage, err)
	}
	size := binary.BigEndian.Uint32(head[len(greeting):])
	if string(head[:len(greeting)]) != greeting || size > maxMessage {
		return errNoMessage
	}

	body, err := io.ReadAll(io.LimitReader(r, int64(size)))
	if err != nil {
		return err
	}
	return machine.Decode(body, message)
}

// sendRequest returns the reply of the node at an address.
func sendRequest(ctx context.Context, address string, q request) (answer reply, err error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return answer, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })

	if err := writeMessage(conn, q); err != nil {
		return answer, err
	}
	err = readMessage(conn, &answer)
	return answer, err
}
