package company

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"mime"
	"mime/quotedprintable"
	"net"
	"net/http"
	"net/mail"
	"net/textproto"
	"strings"
	"sync"
	"time"
	"unicode"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// maxMailSession is the most that one connection to the mail server may send, in bytes.
const maxMailSession = 1 << 20

// messagePrinter stands for the people's phones and mailboxes.
type messagePrinter struct {
	mu  sync.Mutex // keeps messages apart
	out io.Writer
}

// print drops control characters: a message can quote the name of a device, and the terminal would obey them.
func (p *messagePrinter) print(heading, text string) {
	printable := strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' {
			return -1
		}
		return r
	}, heading+"\n"+strings.TrimSpace(text))
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintf(p.out, "\n%s\n", strings.ReplaceAll(printable, "\n", "\n| "))
}

func (p *messagePrinter) printText(m wire.MessageData) {
	p.print(fmt.Sprintf("To %s, by %s:", m.To.Reveal(), m.Channel), cmp.Or(m.Text.Reveal(), m.Digits.Reveal()))
}

// StartGateway prints the text messages and calls of another tenant like those of the company.
// It returns the webhook that this tenant needs for them.
func StartGateway(out io.Writer) (_ wire.Webhook, stop func(), _ error) {
	return (&messagePrinter{out: out}).startGateway()
}

// startGateway prints text messages and calls, and returns a tenant's webhook for them.
func (p *messagePrinter) startGateway() (_ wire.Webhook, stop func(), _ error) {
	secret := newWebhookSecret()
	handler, err := client.NewWebhookHandler(secret, func(_ context.Context, body []byte) error {
		var message wire.Message
		if err := wire.Unmarshal(body, &message); err != nil {
			return err
		}
		p.printText(message.Data)
		return nil
	})
	if err != nil {
		return wire.Webhook{}, nil, err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return wire.Webhook{}, nil, err
	}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: 5 * time.Second}
	go func() { _ = server.Serve(listener) }() // ends with Close
	return wire.Webhook{URL: "http://" + listener.Addr().String(), Secret: secret}, func() { _ = server.Close() }, nil
}

// startMailServer prints the portal's mail, and returns the table of the portal's configuration for it.
func (c *Company) startMailServer(printer *messagePrinter) (table string, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	c.stops = append(c.stops, func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go printer.receiveMail(conn)
		}
	}()
	return fmt.Sprintf("\n[smtp]\nurl = \"smtp://%s\"\nfrom = \"ACME IT <2fa@acme.example>\"\n", listener.Addr()), nil
}

// receiveMail speaks as much SMTP (RFC 5321) as the portal needs, until the other side is done.
func (p *messagePrinter) receiveMail(conn net.Conn) {
	session := textproto.NewConn(struct {
		io.Reader
		io.WriteCloser
	}{io.LimitReader(conn, maxMailSession), conn})
	defer session.Close()
	for reply := "220 localhost"; session.PrintfLine("%s", reply) == nil; reply = "250 OK" {
		command, err := session.ReadLine()
		if err != nil || strings.EqualFold(command, "QUIT") {
			_ = session.PrintfLine("221 Bye")
			return
		}
		if strings.EqualFold(command, "DATA") && p.readAndPrintMail(session) != nil {
			return
		}
	}
}

func (p *messagePrinter) readAndPrintMail(session *textproto.Conn) error {
	if err := session.PrintfLine("354 Go on"); err != nil {
		return err
	}
	data, err := session.ReadDotBytes()
	if err != nil {
		return err
	}
	message, err := mail.ReadMessage(bytes.NewReader(data))
	if err != nil {
		return err
	}
	subject, err := new(mime.WordDecoder).DecodeHeader(message.Header.Get("Subject"))
	if err != nil {
		return err
	}
	text, err := io.ReadAll(quotedprintable.NewReader(message.Body))
	if err == nil {
		p.print(fmt.Sprintf("To %s, by mail: %s", message.Header.Get("To"), subject), string(text))
	}
	return err
}
