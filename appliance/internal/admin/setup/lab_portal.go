package setup

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/letters"
)

// The lab's portal has its files where the packaged unit expects them. Its URL has a name, because passkeys can't be bound to an
// IP address.
const (
	portalConfig     = "/etc/strongroom/portal.toml"
	portalSecret     = "/etc/strongroom/portal.secret"
	portalKey        = "/var/lib/strongroom-connect/portal"
	portalUnit       = "strongroom-connect@portal"
	labPortalURL     = "http://localhost:7310"
	labPortalAddress = "127.0.0.1:7310"
	labNode          = "127.0.0.1:7300"
	labPortalHeader  = "# The portal of `strongroom setup --lab`. `strongroom connect portal example` explains all keys.\n"
)

const labInvitation = `
Enrol as %[1]s in the portal, with a browser on this machine (or through ssh -L 7310:%[2]s):

  %[3]s

If you chose an app and not a passkey, ask about its next code:

  strongroom account verify %[1]s --client-config %[4]s/web.toml
`

// setUpLabPortal starts the portal, and prints an invitation.
func (s *installer) setUpLabPortal(out io.Writer) error {
	if err := s.awaitFeatureLevel(labOperator, labNode); err != nil {
		return err
	}
	former, _ := os.ReadFile(portalConfig)
	if !bytes.HasPrefix(former, []byte(labPortalHeader)) {
		if pathExists(portalConfig) || pathExists(portalSecret) || pathExists(portalKey+"/key.pem") {
			return fmt.Errorf("this machine has files of another portal: %s, %s or %s", portalConfig, portalSecret, portalKey)
		}
		if err := writeFileOwnedBy(0, 0o644, portalConfig, fmt.Appendf([]byte(labPortalHeader),
			"url = %q\nlisten = %q\ncompany = \"Strongroom lab\"\nhelp = \"the person who set up this lab\"\nsecret_file = %q\nnodes = [%q]\ncredentials = %q\n",
			labPortalURL, labPortalAddress, portalSecret, labNode, portalKey)); err != nil {
			return err
		}
	}
	if !pathExists(portalSecret) { // it is written last. systemd gives the key's folder to the portal's user.
		owner, err := user.Lookup("strongroom-portal")
		if err = errors.Join(err, os.RemoveAll(portalKey)); err != nil {
			return err
		}
		if _, err := s.runSubcommandQuietly(nil, "client admit --role frontend --tenant lab --name portal --out "+portalKey+" --yes --client-config admin.toml"); err != nil {
			return err
		}
		uid, _ := strconv.Atoi(owner.Uid) // it is a number on Linux
		if err := writeFileOwnedBy(uid, 0o600, portalSecret, []byte(rand.Text()+rand.Text()+"\n")); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(s.ctx, time.Minute)
	defer cancel()
	if err := s.startPortal(ctx); err != nil {
		return err
	}
	link, err := inviteGuest(ctx)
	if err == nil {
		_, err = fmt.Fprintf(out, labInvitation, link.Account, labPortalAddress, link.Invitation(labPortalURL), labDir)
	}
	return err
}

func (s *installer) startPortal(ctx context.Context) error {
	if exec.CommandContext(ctx, "systemctl", "is-active", "--quiet", portalUnit).Run() != nil {
		free, err := net.Listen("tcp", labPortalAddress) // otherwise, the link would lead to another program
		if err != nil {
			return err
		}
		_ = free.Close()
	}
	if out, err := exec.CommandContext(ctx, "systemctl", "enable", "--quiet", "--now", portalUnit).CombinedOutput(); err != nil {
		return fmt.Errorf("starting %s: %w: %s", portalUnit, err, out)
	}
	s.Say("waiting for the service %s", portalUnit)
	for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
		if conn, err := new(net.Dialer).DialContext(ctx, "tcp", labPortalAddress); err == nil {
			return conn.Close()
		}
	}
	return fmt.Errorf("the portal doesn't answer; `journalctl -u %s` says why", portalUnit)
}

// inviteGuest invites the first of dora, dora2 and so on who hasn't enrolled. It uses the portal's key, which doesn't expire
// while the portal runs.
func inviteGuest(ctx context.Context) (l letters.Link, err error) {
	key, err := client.Folder(portalKey).TLS()
	if err != nil {
		return l, err
	}
	cluster, err := client.New(client.Config{Nodes: []string{labNode}, TLS: key, KnownAccountsOnly: true})
	if err != nil {
		return l, err
	}
	defer cluster.Close()
	l.Account = "dora"
	for n := 2; ; n++ {
		a, err := cluster.PutAccount(ctx, l.Account, wire.NewAccount{})
		if err != nil {
			return l, err
		}
		if !a.HadFactor {
			break
		}
		l.Account = fmt.Sprint("dora", n)
	}
	answer, err := cluster.Invite(ctx, l.Account, wire.NewInvitation{})
	if err == nil && answer.Issued == nil {
		err = errors.New("the cluster's answer with the invitation token was lost")
	}
	if err == nil {
		l.Token = answer.Issued.Invitation
	}
	return l, err
}
