package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"time"

	"strongroom.internal/api/patience"
)

// Agent says where `strongroom connect agent` answers. Set Socket, or Address and Token.
//
// The agent has the key, chooses a node and repeats calls, so the client sends each call once. It also checks passkeys:
// call BeginSignIn with an empty [wire.PasskeyRequest], and don't use [Passkeys].
type Agent struct {
	// Socket is the path of the agent's Unix socket.
	Socket string
	// Address is the agent's port on loopback, such as 127.0.0.1:731.
	Address string
	// Token is the line in the agent's token_file.
	Token Secret
}

// agentTimeout outlasts the agent's own limit, so that the caller learns whether anything was done.
const agentTimeout = 2 * patience.Call

func (a *Agent) validate() error {
	if a.Socket != "" {
		if a.Address != "" || !a.Token.IsZero() {
			return errors.New("agent: a socket needs neither an address nor a token")
		}
		return nil
	}

	address, err := netip.ParseAddrPort(a.Address)
	switch {
	case a.Address == "":
		return errors.New("agent: a socket or an address is required")
	case err != nil, !address.Addr().IsLoopback():
		return fmt.Errorf("agent: the address %q must be IP:PORT on loopback, because nothing is encrypted", a.Address)
	case a.Token.IsZero():
		return errors.New("agent: an address needs the token")
	}
	return nil
}

// host returns the host of the URLs that go to the agent.
func (a *Agent) host() string {
	if a.Socket != "" {
		return "agent"
	}
	return a.Address
}

func (a *Agent) newTransport() *http.Transport {
	network, address := "tcp", a.Address
	if a.Socket != "" {
		network, address = "unix", a.Socket
	}

	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	return &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 16, IdleConnTimeout: 10 * time.Second}
}

// adaptRequest turns a request for a node into one for the agent.
func (a *Agent) adaptRequest(r *http.Request) {
	r.URL.Scheme = "http"
	if !a.Token.IsZero() {
		r.Header.Set("Authorization", "Bearer "+a.Token.Reveal())
	}
}
