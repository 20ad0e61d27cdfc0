package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
)

// portalURL has the name localhost, because passkeys can't be bound to an IP address.
func portalURL(port string) string { return "http://localhost:" + port }

// startPortal runs the real connector for the demo's tenant.
func (d *demo) startPortal(ctx context.Context, port string) (stop func(), err error) {
	key, err := d.rack.IssueClient(ctx, firmwaresim.Frontend, demoTenant, "portal")
	if err != nil {
		return nil, err
	}
	config := d.clientConfig(key) + fmt.Sprintf("url = %q\nlisten = \"127.0.0.1:%s\"\ncompany = \"Strongroom demo\"\n"+
		"help = \"the person who ran make run\"\nsecret_file = \"portal.secret\"\n", portalURL(port), port)
	if err := errors.Join(
		os.WriteFile(d.path("portal.toml"), []byte(config), 0o600), os.WriteFile(d.path("portal.port"), []byte(port), 0o600),
		os.WriteFile(d.path("portal.secret"), []byte(rand.Text()+rand.Text()), 0o600),
	); err != nil {
		return nil, err
	}
	return d.rack.Serve(ctx, "127.0.0.1:"+port, d.path("portal.log"), "connect", "portal", "--config", d.path("portal.toml"))
}

// choosePortalPort returns the port of the last run if it is free, and otherwise another one.
func (d *demo) choosePortalPort() (string, error) {
	former, _ := os.ReadFile(d.path("portal.port"))
	if port, _ := strconv.Atoi(string(former)); port > 0 {
		if free, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port)); err == nil {
			return strconv.Itoa(port), free.Close()
		}
	}
	ports, err := firmwaresim.ChoosePorts(1)
	if err != nil {
		return "", err
	}
	return strconv.Itoa(ports[0]), nil
}

// printInvitation prints a link for the first of dora, dora2 and so on who hasn't enrolled in an earlier run.
func (d *demo) printInvitation(ctx context.Context, w io.Writer, portal string) error {
	frontend, err := d.rack.Client(d.frontend)
	if err != nil {
		return err
	}
	defer frontend.Close()
	name := "dora"
	for n := 2; ; n++ {
		a, err := frontend.PutAccount(ctx, name, wire.NewAccount{})
		if err != nil {
			return err
		}
		if !a.HadFactor {
			break
		}
		name = fmt.Sprint("dora", n)
	}
	link, err := d.rack.RunAs(ctx, d.frontend, "", "account", "invite", name, "--portal", portal)
	if err == nil {
		_, err = fmt.Fprintf(w, "The portal, where %s enrols with an invitation: %s\n", name, strings.TrimSpace(link))
	}
	return err
}
