package cli

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/text"
)

// extendCommand is a command that proposes to reopen or extend clients.
type extendCommand struct {
	*connection
	reopen                bool
	isDue                 func(wire.Client) bool // which clients the flag all selects
	all                   bool
	untilSuspended        bool
	file                  string
	lifetime, keyLifetime time.Duration
}

func newClientReopenCommand(o *connection) *cobra.Command {
	e := &extendCommand{connection: o, reopen: true, isDue: func(c wire.Client) bool { return machine.ClientState(c.State).Expired() }}
	return e.addExtendFlags(&cobra.Command{
		Use: "reopen [CLIENT...]", Short: "Propose to readmit suspended or expired clients",
		Long: `Their current keys work again. An expired admission is extended. One proposal takes up to 100 clients.

If a key may have been stolen, admit the client with a new key instead.`,
		Example: `  strongroom client reopen spiffe://strongroom.example/tenant/acme/frontend/web-1
  strongroom client reopen --expired`,
	}, "expired", "All expired clients that are in use and not suspended")
}

func newClientExtendCommand(o *connection) *cobra.Command {
	e := &extendCommand{connection: o, isDue: func(c wire.Client) bool {
		return time.Until(c.RenewUntil) < connect.AdmissionNotice
	}}
	return e.addExtendFlags(&cobra.Command{
		Use: "extend [CLIENT...]", Short: "Propose to extend the admissions of clients",
		Long: `The clients keep their keys, and expired ones work again. Suspended clients stay suspended. One proposal takes up to 100
clients.`,
		Example: `  strongroom client extend --ending
  strongroom client extend spiffe://strongroom.example/tenant/acme/frontend/web-1
  strongroom client extend spiffe://strongroom.example/auditor/jo --key-lifetime 100d`,
	}, "ending", "All clients in use and not suspended whose admission has ended, or ends within 30 days")
}

func (e *extendCommand) addExtendFlags(c *cobra.Command, all, which string) *cobra.Command {
	f := c.Flags()
	f.BoolVar(&e.all, all, false, which)
	f.StringVar(&e.file, "file", "", "File with the SPIFFE ID of a client on each line; # begins a comment")
	f.Var(newDurationFlag(&e.lifetime, 0), "lifetime", lifetimeHelp)
	f.Var(newDurationFlag(&e.keyLifetime, 0), "key-lifetime", "Lifetime of each key, 2d to 366d (default: as before)")
	addUntilSuspendedFlag(c, &e.untilSuspended)
	c.PreRunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 && e.file == "" && !e.all {
			return usageError(c, fmt.Errorf("name the clients, or give --file or --%s", all))
		}
		return checkAdmissionFlags(c, e.untilSuspended)
	}
	c.RunE = e.runRequest(e.proposeExtension)
	return c
}

func (e *extendCommand) proposeExtension(q request) (any, error) {
	known, err := q.GetClients(q.ctx)
	if err != nil {
		return nil, err
	}
	clients, err := e.selectClients(q.args, known.Clients)
	if err != nil {
		return nil, err
	}
	if len(clients) == 0 {
		e.Say("no client needs it, so nothing was proposed")
		return alreadyPrinted{}, nil
	}
	r := &wire.Extension{
		LifetimeSeconds: int64(e.lifetime / time.Second), KeyLifetimeSeconds: int64(e.keyLifetime / time.Second),
		UntilSuspended: e.untilSuspended,
	}
	e.expectedLines = []string{machine.KeyLifeLine(account.Time(r.KeyLifetimeSeconds * 1000))}
	for _, c := range clients {
		r.Clients, e.expectedLines = append(r.Clients, c.Identity), append(e.expectedLines, "client: "+strconv.QuoteToASCII(c.Identity))
	}
	keepsLifetimes := e.lifetime == 0 && e.keyLifetime == 0 && !e.untilSuspended
	if e.reopen && len(clients) == 1 && keepsLifetimes && time.Now().Before(clients[0].RenewUntil) {
		return q.Suspend(q.ctx, wire.Suspension{Client: r.Clients[0], Reopen: true})
	}
	return q.Suspend(q.ctx, wire.Suspension{Extend: r, Reopen: e.reopen})
}

// selectClients returns the clients that the arguments, the file and the flag name, each once.
func (e *extendCommand) selectClients(names []string, known []wire.Client) (chosen []wire.Client, err error) {
	if e.file != "" {
		content, err := textfile.ReadPublic(e.file, textfile.Small)
		if err != nil {
			return nil, fmt.Errorf("reading the list of clients: %w", err)
		}
		var listed []string
		for i, line := range strings.Split(string(content), "\n") {
			line, _, _ = strings.Cut(line, "#")
			if !utf8.ValidString(line) {
				return nil, term.WithExit(term.ExitRefused, fmt.Errorf("%s: line %d %w", e.file, i+1, text.ErrNotUTF8))
			}
			listed = append(listed, strings.Fields(line)...)
		}
		if i := slices.IndexFunc(listed, func(word string) bool { return !strings.HasPrefix(word, "spiffe://") }); i >= 0 {
			return nil, term.WithExit(term.ExitRefused, // not quoted: the file may be a secret
				fmt.Errorf("entry %d of %s is not a SPIFFE ID; `strongroom client list` shows them", i+1, e.file))
		}
		if len(listed) == 0 {
			return nil, fmt.Errorf("%s names no client", e.file)
		}
		names = slices.Concat(names, listed)
	}
	known = slices.DeleteFunc(known, func(c wire.Client) bool { return c.Replaced })
	for _, name := range names {
		if !slices.ContainsFunc(known, func(c wire.Client) bool { return c.Identity == name }) {
			return nil, errorNoSuchClient(name, known)
		}
	}
	slices.SortFunc(known, func(a, b wire.Client) int { return strings.Compare(a.Identity, b.Identity) })
	var due []wire.Client
	for _, c := range known {
		if slices.Contains(names, c.Identity) {
			chosen = append(chosen, c)
		} else if e.all && c.InUse && c.State != string(machine.ClientSuspended) && e.isDue(c) {
			due = append(due, c)
		}
	}
	room := machine.MaxExtended - len(chosen)
	if room < 0 {
		return nil, term.WithExit(term.ExitUsage, errors.New("one proposal takes up to 100 clients: name fewer"))
	}
	if len(due) > room {
		e.Say("one proposal takes up to 100 clients; when it is done, run the command again for the other %d", len(due)-room)
	}
	return append(chosen, due[:min(room, len(due))]...), nil
}
