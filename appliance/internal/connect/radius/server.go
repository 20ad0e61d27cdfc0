package radius

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/singleflight"
	layeh "layeh.com/radius"

	"strongroom.internal/api/client"
	"strongroom.internal/api/patience"
)

// askTimeout bounds one question to the directory. patience.RADIUS bounds the whole request.
const askTimeout = patience.Directory

// Config configures a Server. Directory, Access, Help and Count are optional.
type Config struct {
	// Cluster verifies the codes. The caller closes it.
	Cluster *client.Client
	// Clients are the gateways that may send requests. If an address is in several networks, the narrowest one counts.
	Clients []Client
	// Directory is asked about each name before the cluster is.
	Directory Directory
	// Access is asked after the directory. Without it, the server ignores access rules.
	Access Access
	// Help is whom rejected people ask, in up to MaxHelp bytes. Default: "your help desk".
	Help string
	// Log gets a line for each answer, and counts of the dropped requests. It gets the login that the directory has found,
	// and the index of the entry in the key-usage log. It never gets what was typed.
	Log hclog.Logger
	// Count is called with "done" for each Access-Request that is decided, with "failed" for each that is not, and with "invalid"
	// for each packet that is malformed or not from a gateway. Several goroutines call it at once.
	Count func(outcome string)
}

// Server answers RADIUS.
type Server struct {
	cluster   *client.Client
	directory Directory
	access    Access
	clients   clients
	log       hclog.Logger
	count     func(outcome string)
	drops     dropLog
	answers   *answerCache
	slots     *gatewaySlots

	help         string
	refusedTexts *refusedTexts
	outageProbes singleflight.Group
}

// New makes a server. It does not listen.
func New(c Config) (*Server, error) {
	if c.Cluster == nil || c.Log == nil {
		return nil, errors.New("making a RADIUS server: a cluster and a log are needed")
	}
	if err := clients(c.Clients).validate(); err != nil {
		return nil, fmt.Errorf("making a RADIUS server: %w", err)
	}
	if len(c.Help) > MaxHelp {
		return nil, fmt.Errorf("making a RADIUS server: help: must have %d bytes at most", MaxHelp)
	}
	for i, k := range c.Clients {
		if (len(k.Groups) > 0 || k.GroupList != nil) && c.Directory == nil {
			return nil, fmt.Errorf("making a RADIUS server: client %d: groups: need a directory", i+1)
		}
		if err := k.RequirePasswordCheck(c.Directory != nil); err != nil {
			return nil, fmt.Errorf("making a RADIUS server: client %d: %w", i+1, err)
		}
		if k.IsPasswordUnchecked(c.Directory != nil) {
			c.Log.Warn("nobody is known to check the password at this gateway, so a code alone may get people in. "+
				`See "Who checks the password" in radius.md`, "network", k.Network, "service", k.Service)
		}
	}
	if c.Count == nil {
		c.Count = func(string) {}
	}
	return &Server{
		cluster: c.Cluster, directory: c.Directory, access: c.Access, clients: c.Clients, log: c.Log, count: c.Count, drops: dropLog{log: c.Log},
		answers: newAnswerCache(), slots: newGatewaySlots(c.Clients),
		help: cmp.Or(c.Help, "your help desk"), refusedTexts: newRefusedTexts(),
	}, nil
}

// Serve answers requests until ctx ends. Then it finishes those that it has begun, which takes 10 s at most, and closes
// conn. Call it once for each socket.
func (s *Server) Serve(ctx context.Context, conn *net.UDPConn) error {
	var work sync.WaitGroup
	stop := context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Unix(1, 0)) })
	defer func() {
		stop()
		work.Wait()
		_ = conn.Close()
		s.drops.flush()
	}()
	socket, err := newSocket(conn)
	if err != nil {
		return err
	}

	buffer := make([]byte, layeh.MaxPacketLength+1) // one byte more shows that a packet is too long
	for {
		n, source, send, err := socket.receive(buffer)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("receiving a RADIUS packet: %w", err)
		}
		s.handlePacket(buffer[:n], source, &work, send)
	}
}

// handlePacket begins the work on one packet. It keeps nothing of b.
func (s *Server) handlePacket(b []byte, source netip.AddrPort, work *sync.WaitGroup, send func([]byte)) {
	from, ok := s.clients.findByAddress(source.Addr())
	if !ok {
		s.count("invalid")
		s.drops.add(source.Addr(), "in no network of the configuration", nil)
		return
	}
	request, err := parseAndAuthenticate(b, from)
	if err != nil {
		s.count("invalid")
		s.drops.add(source.Addr(), err.Error(), nil)
		return
	}
	if request.Code == layeh.CodeAccountingRequest {
		if answer, err := (reply{code: layeh.CodeAccountingResponse}).encode(request); err == nil {
			send(answer)
		}
		return
	}

	raw, _ := request.MarshalBinary() // without padding; it was parsed, so this can't fail
	x := exchange{Server: s, from: from, gateway: source.Addr().Unmap(), id: computeRequestID(request.Secret, from.Network, raw)}
	if answer, isKnown := s.answers.lookUp(x.id, time.Now()); isKnown { // first, because its code may be spent
		if answer != nil {
			send(answer)
		}
		return
	}

	x.isRetransmitted = s.answers.wasDropped(x.id)
	leave, hasSlot := s.slots.enter(from.Network, x.gateway, request.Code)
	if hasSlot && !s.answers.reserve(x.id, from.Network, time.Now()) {
		leave()
		hasSlot = false
	}
	if !hasSlot {
		s.count("failed")
		s.drops.add(source.Addr(), "too many at once", nil)
		return
	}
	work.Go(func() {
		defer leave()
		x.answerRequest(request, send)
	})
}

// describeSource names the request's lane at a busy TPM. Retransmissions have their own. Otherwise they would keep the
// gateway's lane full for as long as it repeats, and new sign-ins would be refused after the overload has ended.
func (x exchange) describeSource() string {
	source := x.from.Network.String() + " " + x.gateway.String()
	if x.isRetransmitted {
		source += "/retransmitted"
	}
	return source
}

// answerRequest decides a new request, and sends the answer if there is one.
func (x exchange) answerRequest(request *layeh.Packet, send func([]byte)) {
	ctx, cancel := context.WithTimeout(context.Background(), patience.RADIUS) // not that of Serve: it answers what it has begun
	defer cancel()
	r := x.decideRequest(client.WithSource(ctx, x.describeSource()), request)
	if r.code == layeh.CodeAccessReject && r.prompt == "" {
		r.prompt = x.composeHint()
	}

	var answer []byte
	if r.code != 0 {
		var err error
		if answer, err = r.encode(request); err != nil {
			x.drops.add(x.gateway, "too much Proxy-State for an answer", err)
		}
	}
	switch {
	case r.staysSilent:
	case r.isOverloaded:
		x.answers.storeOverload(x.id)
	default:
		x.answers.storeAnswer(x.id, answer)
	}
	if request.Code == layeh.CodeAccessRequest && answer != nil {
		x.count("done")
	} else if request.Code == layeh.CodeAccessRequest {
		x.count("failed")
	}

	if answer != nil {
		send(answer)
	}
	if r.afterSending != nil {
		r.afterSending()
	}
}
