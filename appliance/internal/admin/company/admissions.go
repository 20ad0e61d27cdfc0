package company

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/cluster/machine"
)

// extension lists the connectors' clients whose admissions should lose their end dates. It has a proposal of its own,
// so that no other change waits for it, and operators who want the end dates can reject it.
type extension []wire.Client

// maxExtensionClients keeps the text of the proposal within its limit, also with long names.
const maxExtensionClients = 50

// listServedClients returns the clients of the file's connectors whose keys work, sorted and each once.
func (r *run) listServedClients() []wire.Client {
	trusted := slices.DeleteFunc(slices.Clone(r.instances), func(in *instance) bool { return in.isRefused })
	var served []wire.Client
	for _, key := range r.listKeys(trusted) {
		if known := r.has.findClient(key.PublicKey); r.has.servesKey(key.PublicKey) && !known.Replaced {
			served = append(served, *known)
		}
	}

	slices.SortFunc(served, func(a, b wire.Client) int { return strings.Compare(a.Identity, b.Identity) })
	return slices.CompactFunc(served, func(a, b wire.Client) bool { return a.Identity == b.Identity })
}

// warnOfAdmissionEnds covers the file's connectors, and the tenant's other clients, such as PAM hosts.
func (r *run) warnOfAdmissionEnds() {
	var warnings []string
	for _, c := range slices.Concat(r.listServedClients(), r.has.listTenantClients()) {
		if warning := connect.DescribeAdmissionEnd(c, time.Now()); warning != "" {
			warnings = append(warnings, warning)
		}
	}

	slices.Sort(warnings)
	r.sayWarnings(slices.Compact(warnings))
}

// planExtension leaves out the clients that the cluster refuses, because an extension would let them in again.
func (r *run) planExtension(result *Result) extension {
	dated := slices.DeleteFunc(r.listServedClients(), func(c wire.Client) bool { return c.UntilSuspended })
	if rest := len(dated) - maxExtensionClients; rest > 0 {
		r.Say("warning: %d more admissions have an end date. Apply again after the approval", rest)
		dated = dated[:maxExtensionClients]
	}
	for _, c := range dated {
		result.addChange("cluster: admit %s until it is suspended, instead of until %s",
			c.Identity, term.FormatTime(c.RenewUntil))
	}
	return dated
}

// proposeExtension comes after all other changes. A failure is only a warning with the command to run, because an
// error would hide what the operator has to do next for those changes.
func (r *run) proposeExtension(ctx context.Context, clients extension, result *Result) {
	if len(clients) == 0 {
		return
	}

	request := &wire.Extension{UntilSuspended: true}
	for _, c := range clients {
		request.Clients = append(request.Clients, c.Identity)
	}
	proposal, err := r.findOrOpenProposal(ctx, clients.matches, func() (*wire.Proposal, error) {
		return r.Cluster.Suspend(ctx, wire.Suspension{Extend: request})
	})
	if err != nil {
		r.Say("warning: the admissions keep their end dates: %v", err)
		command := "strongroom client extend --until-suspended " + strings.Join(request.Clients, " ")
		result.Next = append(result.Next, withComment(command, "removes the end dates"))
		return
	}

	if result.Extension = proposal; isOpen(proposal) {
		result.Next = append(result.Next, describeApproval(proposal)+", to remove the end dates of admissions")
	}
}

// matches reports whether a proposal removes the end dates of these clients, and does nothing else.
func (e extension) matches(proposal *wire.Proposal) bool {
	want := "extend-client\n"
	for _, c := range e {
		want += fmt.Sprintf("client: %+q\nrenew until: %s -> %s\n",
			c.Identity, term.FormatTime(c.RenewUntil), machine.UntilSuspendedText)
	}

	_, text, _ := strings.Cut(proposal.Text, "\nact: ")
	return text == want+"expired keys: work again\n"
}
