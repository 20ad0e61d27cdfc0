package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"

	firmwaresim "strongroom.internal/firmware-sim"
)

// startAgent runs an agent for the demo's tenant, on a socket in the rack's folder and on loopback.
func (d *demo) startAgent(ctx context.Context, out io.Writer) (stop func(), err error) {
	key, err := d.rack.IssueClient(ctx, firmwaresim.Frontend, demoTenant, "agent")
	if err != nil {
		return nil, err
	}
	ports, err := firmwaresim.ChoosePorts(1)
	if err != nil {
		return nil, err
	}
	address := fmt.Sprint("127.0.0.1:", ports[0])
	for name, text := range map[string]string{
		"agent.toml":  d.clientConfig(key) + fmt.Sprintf("socket = \"../agent.sock\"\nlisten = %q\ntoken_file = \"agent.token\"", address),
		"agent.token": rand.Text() + rand.Text(),
		"agent.url":   "http://" + address,
	} {
		if err := os.WriteFile(d.path(name), []byte(text+"\n"), 0o600); err != nil {
			return nil, err
		}
	}
	fmt.Fprintf(out, "To write a front-end, see api/README.md. The agent also answers at http://%s, with the token in %s\n\n", address, d.path("agent.token"))
	return d.rack.Serve(ctx, address, d.path("agent.log"), "connect", "agent", "--config", d.path("agent.toml"))
}
