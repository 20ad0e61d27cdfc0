package siem

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"time"

	"strongroom.internal/cluster/durable"
)

// Sink takes events. It returns nil only when all of them have arrived.
type Sink func(context.Context, []Event) error

// File appends events to a file, a line each. It opens the file each time, so logrotate can move it away.
func File(path string) Sink {
	return func(_ context.Context, events []Event) error {
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
		if err != nil {
			return err
		}
		var text []byte
		size, err := f.Seek(0, io.SeekEnd)
		if last := make([]byte, 1); size == 0 {
			err = errors.Join(err, f.Chmod(0o640), durable.SyncDir(filepath.Dir(path))) // the SIEM's agent reads it by its group
		} else if _, err = f.ReadAt(last, size-1); last[0] != '\n' { // a crash or a full disk has left half a line
			text = append(text, '\n')
		}
		for _, e := range events {
			text = append(append(text, e.JSON()...), '\n')
		}
		if err == nil {
			_, err = f.Write(text)
		}
		return errors.Join(err, f.Sync(), f.Close())
	}
}

const (
	syslogTimeout  = 30 * time.Second
	syslogPriority = 13*8 + 6 // facility "log audit", severity "informational"
)

// Syslog sends events as messages of RFC 5424, over TLS as RFC 5425 has it.
//
// Syslog has no receipts. So each call has a connection of its own, closes it, and waits until the receiver closes it too
// (RFC 5425, Section 4.4). A receiver learns of the end only after it has read all messages.
func Syslog(address string, config *tls.Config) Sink {
	host, err := os.Hostname()
	if err != nil || host == "" {
		host = "-"
	}
	return func(ctx context.Context, events []Event) error {
		ctx, cancel := context.WithTimeout(ctx, syslogTimeout)
		defer cancel()
		dialled, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", address)
		if err != nil {
			return err
		}
		c := dialled.(*tls.Conn)
		defer c.Close()
		defer context.AfterFunc(ctx, func() { _ = c.NetConn().Close() })()
		w := bufio.NewWriter(c)
		for _, e := range events {
			message := fmt.Sprintf("<%d>1 %s %s strongroom - entry - %s", syslogPriority, e.Time, host, e.JSON())
			fmt.Fprintf(w, "%d %s", len(message), message)
		}
		if err := w.Flush(); err != nil {
			return err
		}
		return awaitReceiverClose(c)
	}
}

// minReceiverLinger is how long a receiver must keep the connection after the last message. One that refuses the sender, or that is
// stopping, closes it first. That must not be taken for its answer.
const minReceiverLinger = 500 * time.Millisecond

func awaitReceiverClose(c *tls.Conn) error {
	closed := make(chan error, 1)
	go func() {
		_, err := io.Copy(io.Discard, c)
		closed <- err
	}()
	select {
	case err := <-closed:
		return errors.Join(errors.New("the receiver has closed the connection early; check that it accepts this sender's certificate"), err)
	case <-time.After(minReceiverLinger):
	}
	err := c.CloseWrite()
	// TLS 1.3 lets a receiver keep its half open after close_notify (RFC 8446, 6.1), and Netty does. It closes when TCP ends.
	if tcp, is := c.NetConn().(*net.TCPConn); is {
		_ = tcp.CloseWrite() // fails if the receiver was faster; the reader knows how that went
	}
	if err := errors.Join(err, <-closed); err != nil {
		return fmt.Errorf("waiting for the receiver to close the connection: %w", err)
	}
	return nil
}
