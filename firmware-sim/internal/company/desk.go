package company

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
)

const deskGroup = "cn=desk,dc=acme,dc=example"

// deskStaff are the members of deskGroup. All but the first are officers.
var deskStaff = []string{"hal", "olga", "otto"}

const deskSettings = `url = %q
portal_url = %q
credentials = %q
verifier_credentials = %q
staff_group = "` + deskGroup + `"
`

func (c *Company) startDesk(ctx context.Context, address, tables string) error {
	deskKey, err := c.rack.IssueClient(ctx, firmwaresim.Helpdesk, Tenant, "desk")
	if err != nil {
		return err
	}
	verifierKey, err := c.rack.IssueClient(ctx, firmwaresim.Verifier, Tenant, "desk")
	if err != nil {
		return err
	}
	return c.startConnector(ctx, "helpdesk", address, fmt.Sprintf(deskSettings, c.deskURL, c.portalURL, deskKey.Dir, verifierKey.Dir)+tables)
}

func (c *Company) printDeskInstructions(ctx context.Context, w io.Writer) error {
	fmt.Fprintf(w, "4. The help desk, once hal and the officers olga and otto have made a passkey with their links: %s/\n", c.deskURL)
	for _, login := range deskStaff {
		invitation, err := c.inviteNewcomer(ctx, login)
		if err != nil {
			return fmt.Errorf("inviting %s: %w", login, err)
		}
		where := c.portalURL + "/invitation" + invitation
		if invitation == "" {
			where = "has enrolled, and adds passkeys at " + c.portalURL + "/"
		}
		fmt.Fprintf(w, "* %-5s %s\n", login, where)
	}
	return nil
}

// watchOfficers does what operators would do: it puts the officers' passkeys into the policy, as soon as each has one. Real operators
// have each officer confirm theirs first.
func (c *Company) watchOfficers(printer *messagePrinter) {
	ctx, stop := context.WithCancel(context.Background())
	stopped := make(chan struct{})
	c.stops = append(c.stops, func() { stop(); <-stopped })
	go func() {
		defer close(stopped)
		for {
			if hasChanged, err := c.updateOfficers(ctx); hasChanged && err == nil {
				printer.print(strings.Join(deskStaff[1:], " and ")+" are officers now.", "The operators have signed a policy with their passkeys.")
			} else if hasChanged && ctx.Err() == nil {
				printer.print("The officers' passkeys aren't in the policy yet.", err.Error())
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(2 * time.Second):
			}
		}
	}()
}

// updateOfficers reports whether the officers' passkeys differ from those in the policy.
func (c *Company) updateOfficers(ctx context.Context) (hasChanged bool, _ error) {
	policy := c.policy
	policy.Officers = nil
	for _, login := range deskStaff[1:] {
		account, err := c.frontend.GetAccount(ctx, login)
		if err != nil {
			return false, err
		}
		keys := listSigningKeys(account)
		if len(keys) == 0 {
			return false, nil
		}
		policy.Officers = append(policy.Officers, fmt.Sprintf("%s account=%[1]s %s", login, strings.Join(keys, " ")))
	}
	if slices.Equal(policy.Officers, c.policy.Officers) {
		return false, nil
	}
	operator, err := c.rack.Client(c.rack.Operator())
	if err != nil {
		return true, err
	}
	defer operator.Close()
	if err = c.rack.Approved(ctx)(operator.PutPolicy(ctx, Tenant, policy)); err == nil {
		c.policy = policy
	}
	return true, err
}

func listSigningKeys(account *wire.Account) (keys []string) {
	const maxKeysOfOfficer = 4
	for _, k := range account.Credentials {
		if k.Passkey != nil && k.Passkey.SSHKey != "" && len(keys) < maxKeysOfOfficer {
			keys = append(keys, k.Passkey.SSHKey)
		}
	}
	return keys
}
