package machine

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"strongroom.internal/cluster/account"
)

// ClientState says whether a client's key works, and who has to act if it doesn't. The API shows these words.
type ClientState string

// The states of a client's key. Only the first two are served.
const (
	ClientWorking        ClientState = "working"
	ClientRenewalOverdue ClientState = "renewal_overdue"   // the key expires soon, and the client could have renewed it
	ClientRenewable      ClientState = "expired_renewable" // the key has expired, and can still renew itself
	ClientExpired        ClientState = "expired"           // operators have to reopen the client
	ClientAdmissionEnded ClientState = "admission_ended"   // operators have to extend the admission
	ClientSuspended      ClientState = "suspended"         // the client or its tenant
	ClientReplaced       ClientState = "replaced"          // the client has a newer key
)

// Time limits for renewing a client's key. keyGrace is how long an expired key can still renew itself, from feature
// level 4. A renewal is overdue when three sevenths of the key's lifetime are left, and at most maxOverdue.
const (
	keyGrace   = 30 * dayLength
	maxOverdue = 14 * dayLength
)

// Expired says whether a client is refused because its time ran out, and not because somebody decided so.
func (s ClientState) Expired() bool {
	return s == ClientRenewable || s == ClientExpired || s == ClientAdmissionEnded
}

// ClientState returns whether a client's key works at the given time, and if not, why.
func (s State) ClientState(client *Client, now account.Time) (ClientState, error) {
	grace, err := s.AtLeast(levelExpiredKeysRenew)
	closed := false
	if tenant, _ := client.tenantAndRole(); err == nil && tenant != "" {
		closed, err = s.TenantSuspended(tenant)
	}
	switch {
	case err != nil:
		return "", err
	case client.Suspended || closed:
		return ClientSuspended, nil
	case client.Replaced:
		return ClientReplaced, nil
	case now >= client.RenewUntil:
		return ClientAdmissionEnded, nil
	case now >= client.Ends && grace && now < client.Ends+keyGrace:
		return ClientRenewable, nil
	case now >= client.Ends:
		return ClientExpired, nil
	case client.Ends < client.RenewUntil && client.Ends-now < min(client.KeyLifetime()*3/7, maxOverdue):
		return ClientRenewalOverdue, nil
	}
	return ClientWorking, nil
}

// KeyLifetime is how long each key of the client lasts.
func (c *Client) KeyLifetime() account.Time { return cmp.Or(c.Life, KeyLife) }

// keyExpiryFrom is when a key that begins now expires.
func (c *Client) keyExpiryFrom(now account.Time) account.Time {
	return min(now+c.KeyLifetime(), c.RenewUntil)
}

// CheckKeyLife returns an error unless a key's lifetime is 2 to 366 days, or 0 for the default. The minimum leaves time
// for a daily renewal.
func CheckKeyLife(life account.Time) error {
	if life != 0 && (life < 2*dayLength || life > 366*dayLength) {
		return errors.New("a key's lifetime must be from 2 to 366 days")
	}
	return nil
}

// KeyLifeLine returns the line of a proposal that states the lifetime of a client's keys.
func KeyLifeLine(life account.Time) string {
	line := fmt.Sprintf("key lifetime: %d days", life/dayLength)
	if rest := life % dayLength; rest != 0 {
		line += fmt.Sprintf(" and %d seconds", rest/1000)
	}
	return line
}

// SignsIn says whether people's sign-ins depend on the client.
func (c *Client) SignsIn() bool {
	_, role := c.tenantAndRole()
	return role == "frontend" || role == "verifier"
}

// InUse estimates whether the client is in use, so that its expiry would matter. It can only estimate, because the
// state doesn't record requests. A tenant's client always counts as in use. An auditor counts if it has ever renewed
// its key, or if operators have set the lifetime of its keys.
func (c *Client) InUse() bool {
	tenant, _ := c.tenantAndRole()
	return tenant != "" || c.Renewed || c.Life != 0
}

// tenantAndRole extracts the tenant and the role from the client's SPIFFE ID. Both are empty for an auditor.
func (c *Client) tenantAndRole() (tenant, role string) {
	_, path, _ := strings.Cut(c.Identity, "/tenant/")
	tenant, path, _ = strings.Cut(path, "/")
	role, _, _ = strings.Cut(path, "/")
	return tenant, role
}
