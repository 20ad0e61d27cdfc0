package company

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
)

// A roster lists the clients of the file's connectors, as of the last finished apply. Each connector's server keeps a
// copy. It tells a server that has left the file from one that was set up by hand, which apply must leave alone.
// Its first line has its number. Only the newest counts, because a suspended server keeps an old one.

const rosterNumberPrefix = "number="

// splitRoster gives a roster without a number the number 0.
func splitRoster(lines []string) (number uint64, clients []string) {
	if len(lines) == 0 || !strings.HasPrefix(lines[0], rosterNumberPrefix) {
		return 0, lines
	}
	number, _ = strconv.ParseUint(lines[0][len(rosterNumberPrefix):], 10, 63)
	return number, lines[1:]
}

// readNewestRoster returns the highest number among the servers' rosters, and the clients in those with that number.
func (r *run) readNewestRoster() (newest uint64, clients []string) {
	for _, in := range r.instances {
		switch number, listed := splitRoster(in.state.Roster); {
		case in.isRefused, number < newest:
		case number > newest:
			newest, clients = number, slices.Clone(listed)
		default:
			clients = append(clients, listed...)
		}
	}

	slices.Sort(clients)
	return newest, slices.Compact(clients)
}

func (p *part) rosterFile() string { return "." + p.Name + ".roster" }

// readRoster never returns nil, because an operator with release 1.11 would then write no roster.
func (x *installation) readRoster() ([]string, error) {
	text, err := x.folder.readText(x.rosterFile())
	return append([]string{}, strings.Fields(text)...), err
}

func (x *installation) writeRoster(context.Context) error {
	return x.folder.writePublic(x.rosterFile(), []byte(strings.Join(x.request.Roster, "\n")+"\n"))
}

// hasLeftFile reports whether a client outside the file was one of its connectors. A compromised server can lie about
// that, so only a name that apply could have given counts.
func (r *run) hasLeftFile(identity string) bool {
	isNamedAfter := func(p *part) bool { return strings.HasPrefix(path.Base(identity), p.Name+"-") }
	_, clients := r.readNewestRoster()
	return slices.ContainsFunc(parts, isNamedAfter) && slices.Contains(clients, identity)
}

func (r *run) suspendClients(ctx context.Context, identities []string) error {
	for _, identity := range identities {
		if err := r.restrictClient(ctx, "suspend-client", identity); err != nil {
			return err
		}
		r.Say("suspended %s. Stop its service on its server", identity)
	}
	return nil
}

// suspendDeparted suspends the clients that have left the file, and then updates the rosters. In the other order, an
// interrupted run would forget them.
func (a *Apply) suspendDeparted(ctx context.Context) error {
	r := a.run
	if err := r.suspendClients(ctx, a.departed); err != nil {
		return err
	}

	var roster []string
	for _, key := range r.listKeys(r.instances) {
		roster = append(roster, r.has.identityOf(key))
	}
	slices.Sort(roster)
	number, listed := r.readNewestRoster()
	if number == 0 || !slices.Equal(listed, slices.Compact(slices.Clone(roster))) {
		number++
	}
	roster = slices.Insert(roster, 0, fmt.Sprint(rosterNumberPrefix, number))

	for _, in := range r.instances {
		if in.isRefused || slices.Equal(in.state.Roster, roster) {
			continue
		}
		if _, err := r.send(ctx, in, request{Step: stepRoster, Roster: roster}); err != nil {
			return err
		}
	}
	return nil
}
