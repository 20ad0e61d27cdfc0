package server

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"path"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/sshpasskey"
)

// proposerToOfficers returns the name under which the caller opens a proposal that a tenant's officers decide. It
// returns "" if the caller is neither an officer nor a help desk.
func (c *call) proposerToOfficers() string {
	if c.Role == node.Helpdesk {
		return machine.HelpdeskPrefix + path.Base(c.Identity)
	}
	return c.officer
}

// checkCarriesProposals returns nil if the calling help desk may handle a tenant's proposals: the tenant is its own,
// and has officers.
func checkCarriesProposals(s machine.State, c *call, tenant string) error {
	if tenant != c.Tenant {
		return node.ErrNoOfficer
	}
	_, isManaged, err := s.Officers(tenant)
	if err == nil && !isManaged {
		return node.ErrNotManaged
	}
	return err
}

// checkSeesResets returns nil if the caller may see a proposal about accounts. The tenant's officers may. If it isn't
// managed, the operators see those that they decide.
func checkSeesResets(s machine.State, c *call, act *machine.ResetAccounts) error {
	_, err := node.OfficerName(s, c.Caller, act.Tenant)
	if errors.Is(err, node.ErrNotManaged) && c.Role == node.Operator && (act.Resume || act.Remove) {
		return nil
	}
	return err
}

// readOfficers returns the tenant's officers if the caller is the help desk of a managed tenant, and nil otherwise.
func (a *API) readOfficers(c *call, policy account.Policy) (*wire.Officers, error) {
	if c.Role != node.Helpdesk {
		return nil, nil
	}

	return node.View(a.node, func(s machine.State) (*wire.Officers, error) {
		roster, isManaged, err := s.Officers(c.Tenant)
		if err != nil || !isManaged {
			return nil, err
		}

		w := &wire.Officers{
			Approvals: roster.Approvals, WaitMinutes: policy.MinutesOfResetWait(), SignSupportCases: true,
		}
		for _, o := range roster.Operators {
			var own *account.State
			if o.Account != "" {
				if own, err = s.Account(c.Tenant, o.Account); err != nil {
					return nil, err
				}
			}
			w.List = append(w.List, wireOfficer(policy, o, own))
		}
		return w, nil
	})
}

func listOfficersWithoutAccount(tenant string, p account.ManagedPolicy) (names []string) {
	officers, _ := machine.ParseOfficers(p.Officers) // a stored policy was checked
	for _, o := range officers {
		if o.Account == "" {
			names = append(names, tenant+"/"+o.Name)
		}
	}
	return names
}

// wireOfficer describes an officer. own is their account, or nil.
func wireOfficer(policy account.Policy, o machine.Operator, own *account.State) wire.Officer {
	w := wire.Officer{Name: o.Name, Account: o.Account}
	for _, key := range o.Passkeys() {
		k := machine.FindPasskey(own, key)
		if k == nil || own.ProofGeneration(k.ID) == "" || !policy.Takes(k) {
			continue
		}
		descriptor := wire.PasskeyDescriptor{Type: "public-key", ID: base64.RawURLEncoding.EncodeToString(k.Handle), Transports: k.Transports.Names()}
		w.Passkeys = append(w.Passkeys, wire.OfficerPasskey{Credential: k.ID, Descriptor: descriptor, SSHKey: key.String()})
	}
	return w
}

// sshKeyOfPasskey returns a passkey's public key in SSH format, or "" unless it is ES256, the only algorithm of SSH's
// passkeys.
func sshKeyOfPasskey(k *account.Passkey) string {
	if passkeyAlgorithms[k.Algorithm] != "ES256" {
		return ""
	}
	return sshpasskey.Key{RPID: k.RPID, Point: k.PublicKey}.String()
}

// checkOfficerEntries validates the officers of a new policy. It refuses new passkeys that couldn't sign. The passkeys
// that are listed already aren't looked at: a lost one must not hold up another change of the policy.
func (a *API) checkOfficerEntries(ctx context.Context, tenant string, next *account.Policy) error {
	officers, err := machine.ParseOfficers(next.Officers)
	if err != nil {
		return err
	}

	if len(next.OfficerOrigins)+len(officers) > 0 {
		if err := a.node.Sync(ctx); err != nil {
			return err
		}
	}

	present, err := a.node.Policy(tenant)
	if err != nil {
		return err
	}

	listed, _ := machine.ParseOfficers(present.Officers) // they were checked when the policy was set
	for _, o := range officers {
		if o.Account == "" && !slices.Contains(present.Officers, o.OfficerEntry()) {
			return invalidField("officers", fmt.Sprintf("officer %s: name their own account, so that they can't "+
				"approve its reset. Put account=NAME after their name, or account=none if they have none", o.Name))
		}
		if o.Account == machine.NoAccount && len(o.Passkeys()) > 0 {
			return invalidField("officers", fmt.Sprintf("officer %s: a passkey needs the account that has it; "+
				"`strongroom account officer` prints the entry", o.Name))
		}

		for _, key := range o.Passkeys() {
			if slices.ContainsFunc(listed, func(old machine.Operator) bool { return old.Account == o.Account && old.HasKey(key.Marshal()) }) {
				continue
			}
			own, err := a.node.Account(tenant, o.Account)
			if err != nil {
				return err
			}
			if machine.FindPasskey(own, key) == nil {
				return invalidField("officers", fmt.Sprintf("officer %s: the account doesn't have this passkey; "+
					"`strongroom account officer` prints the entry", o.Name))
			}
		}
	}
	return nil
}
