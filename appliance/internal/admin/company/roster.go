package company

import (
	"context"
	"path"
	"slices"
	"strings"
)

// A roster lists the clients of the file's connectors, as of the last finished apply. Each connector's server keeps a
// copy. It tells a server that has left the file from one that was set up by hand, which apply must leave alone.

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
	listsClient := func(in *instance) bool { return !in.isRefused && slices.Contains(in.state.Roster, identity) }
	return slices.ContainsFunc(parts, isNamedAfter) && slices.ContainsFunc(r.instances, listsClient)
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
