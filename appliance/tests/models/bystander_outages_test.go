//go:build e2e && !race

package models

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"strings"

	"filippo.io/torchwood"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

// outsideServices are the routes to the servers that a deployment uses.
type outsideServices struct {
	webhook, mailServer, smsProvider, siem *rig.Relay
	// firstDirectoryServer leads to the same directory as the second URL, like a replica without any lag.
	firstDirectoryServer *rig.Relay

	smsCodes chan string // that the provider has received
}

func (d *deployment) startOutsideServices() {
	d.mailServer = rig.StartRelay(d.T, strings.TrimPrefix(rig.StartMailServer(d.T).Clear, "smtp://"))
	d.smsProvider = rig.StartRelay(d.T, d.startSMSProvider())
	d.siem = rig.StartRelay(d.T, d.startSyslogReceiver())

	server, err := url.Parse(d.Directory.LDAPS)
	rig.Check(d.T, err)
	d.firstDirectoryServer = rig.StartRelay(d.T, net.JoinHostPort(server.Hostname(), cmp.Or(server.Port(), "636")))
}

var codeInSMS = regexp.MustCompile(`\b\d{6}\b`)

func (d *deployment) startSMSProvider() (address string) {
	d.smsCodes = make(chan string, 100)
	provider := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if code := codeInSMS.FindString(r.FormValue("text")); code != "" {
			d.smsCodes <- code
		}
	}))
	d.T.Cleanup(provider.Close)
	return provider.Listener.Addr().String()
}

// startSyslogReceiver runs a server that discards all events.
func (d *deployment) startSyslogReceiver() (address string) {
	rig.Certificate(d.T, d.dir)
	certificate, err := tls.LoadX509KeyPair(d.path("tls.pem"), d.path("tls.key"))
	rig.Check(d.T, err)
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{certificate}})
	rig.Check(d.T, err)
	d.T.Cleanup(func() { _ = listener.Close() })

	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_, _ = io.Copy(io.Discard, conn)
			}()
		}
	}()
	return listener.Addr().String()
}

// passMonthOfOutage has users sign in at the start and at the end of a month, in which the directory changes too.
func (h *bystanderHistory) passMonthOfOutage() {
	h.checkSignIns()

	event := pick(h.history, directoryEvents)
	h.note("meanwhile, %s", event.name)
	event.run(h)

	h.advanceClocks(month)
	h.checkSignIns()
}

// cutForMonth makes a server unreachable. The actions come at the start of the outage.
func (h *bystanderHistory) cutForMonth(route *rig.Relay, actions ...func()) {
	route.Cut()
	for _, act := range actions {
		act()
	}
	h.passMonthOfOutage()

	h.awaitFailedConnection(route)
	route.Restore()
}

// awaitFailedConnection makes sure that an outage has hit the product.
func (h *bystanderHistory) awaitFailedConnection(route *rig.Relay) {
	rig.Eventually(h.t, func(context.Context) error {
		if route.CountDropped() == 0 {
			return errors.New("nothing has tried to reach the server that is down")
		}
		return nil
	})
}

func (h *bystanderHistory) cutWebhook() {
	h.cutForMonth(h.webhook, func() { h.loopOnSignIns(signInsToFillQueue) })
}

// cutMailServer leaves the looping account with an unsent warning, behind which its other notices wait.
func (h *bystanderHistory) cutMailServer() {
	h.cutForMonth(h.mailServer, func() {
		h.RequireDone(h.Frontend.ChangePassword(h.t.Context(), loopingAccount, wire.PasswordChange{}))
		h.loopOnSignIns(long.Times(signInsOfShortLoop, signInsToFillQueue))
	})
}

func (h *bystanderHistory) cutSMSProvider() {
	h.isSMSDown = true
	h.cutForMonth(h.smsProvider, h.requestUndeliverableSMS)
	h.isSMSDown = false
}

func (h *bystanderHistory) requestUndeliverableSMS() {
	requestSMS(h.NewBrowser().EnterPassword(smsAccount))
	h.awaitFailedConnection(h.smsProvider)
}

func (h *bystanderHistory) cutSIEM() { h.cutForMonth(h.siem) }

func (h *bystanderHistory) cutDirectoryServer() { h.cutForMonth(h.firstDirectoryServer) }

// cutWitness lists a witness that never answers, and removes it a month later.
func (h *bystanderHistory) cutWitness() {
	setWitnesses := func(list []wire.LogWitness) {
		ctx := h.t.Context()
		rig.Check(h.t, h.rack.Approved(ctx)(h.openOperator().PutLogWitnesses(ctx, wire.LogWitnesses{Witnesses: list})))
	}
	_, private, err := ed25519.GenerateKey(nil)
	rig.Check(h.t, err)
	signer, err := torchwood.NewCosignatureSigner("witness.example", private)
	rig.Check(h.t, err)
	key, route := signer.Verifier().String(), rig.StartRelay(h.t, rig.FreeAddress(h.t))

	h.cutForMonth(route, func() { setWitnesses([]wire.LogWitness{{Key: key, URL: "http://" + route.Address}}) })
	setWitnesses([]wire.LogWitness{})
}

// cutBackupStore replaces the folder with a file, because permissions wouldn't stop root.
func (h *bystanderHistory) cutBackupStore() {
	store, unmounted := h.path("backups"), h.path("unmounted")
	rig.Check(h.t, os.Rename(store, unmounted))
	rig.Write(h.t, store, "")

	h.restartNode() // otherwise, the next backup would wait for a timer
	h.awaitMetric("strongroom_backup_failed 1")
	h.passMonthOfOutage()

	rig.Check(h.t, os.Remove(store))
	rig.Check(h.t, os.Rename(unmounted, store))
}
