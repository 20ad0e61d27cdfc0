package site

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/rig"
)

// DeskStaff are the people of a desk. All but the first are officers.
var DeskStaff = []string{"hal", "olga", "oscar"}

// Desk is the help desk of a site.
type Desk struct {
	Site     *Site
	URL      string
	settings string                      // of each instance, but for its address
	Mail     *rig.MailServer             // nil: it has none
	Passkeys map[string]*passkeytest.Key // see EnrolStaff

	address string // of the first instance
	stop    func() // stops that instance
}

// StartWithDesk runs a company with ann, bob and DeskStaff, and its help desk with a mail server. Nobody has an account yet.
func StartWithDesk(t testing.TB) (*Site, *Desk) {
	t.Helper()
	s := Start(t, Config{Company: true, People: append([]string{"ann", "bob"}, DeskStaff...)})
	s.Directory.AddGroup("Officers", DeskStaff[1:]...)
	group, mail := s.Directory.AddGroup("Desk", "hal", "Officers"), rig.StartMailServer(t)
	d := s.StartDesk(GatewaysWithChallenge + "\n" +
		fmt.Sprintf("staff_group = %q\n%s\n%s", group, s.LDAPTable(), mail.Table(mail.SMTPS)))
	d.Mail = mail
	return s, d
}

// StartDesk takes the settings that say who gets in, and the tables.
func (s *Site) StartDesk(settings string) *Desk {
	s.T.Helper()
	address := rig.FreeAddress(s.T)
	d := &Desk{
		Site: s, URL: "http://" + strings.Replace(address, "127.0.0.1", RelyingParty, 1),
		Passkeys: map[string]*passkeytest.Key{},
	}
	d.settings = fmt.Sprintf(`url = %q
portal_url = %q
verifier_credentials = %q
proxies = ["127.0.0.1"]
company = "ACME"
help = "the help desk"
secret_file = "secret"
%s`, d.URL, s.PortalURL, s.Node.IssueCredentials("tenant/"+Tenant+"/verifier/helpdesk"), settings)
	s.ChangePolicy(func(p *wire.Policy) { p.OfficerOrigins = append(p.OfficerOrigins, d.URL) })
	d.address, d.stop = address, d.startInstanceAt(address)
	return d
}

// Restart stops the first instance, calls meanwhile, and starts the instance again.
func (d *Desk) Restart(meanwhile func()) {
	d.Site.T.Helper()
	d.Site.Web.CloseIdleConnections()
	d.stop()
	meanwhile()
	d.stop = d.startInstanceAt(d.address)
}

// StartInstance runs one more process of the desk, as behind a load balancer. It returns the URL that reaches this one.
func (d *Desk) StartInstance() string {
	d.Site.T.Helper()
	address := rig.FreeAddress(d.Site.T)
	d.startInstanceAt(address)
	return "http://" + address
}

func (d *Desk) startInstanceAt(address string) (stop func()) {
	d.Site.T.Helper()
	stop = d.Site.StartConnector(connect.Helpdesk, "helpdesk", fmt.Sprintf("listen = %q\n%s", address, d.settings))
	rig.AwaitPort(d.Site.T, address)
	d.Site.T.Cleanup(d.Site.Web.CloseIdleConnections)
	return stop
}

// EnrolStaff gives people an account with a passkey in software.
func (d *Desk) EnrolStaff(names ...string) {
	d.Site.T.Helper()
	for _, name := range names {
		d.Passkeys[name], _ = d.Site.EnrolPasskey(d.Site.Invite(name))
	}
}

// NameOfficers adds these people to the policy's officers, with the passkeys that they have.
func (s *Site) NameOfficers(names ...string) {
	s.T.Helper()
	s.ChangePolicy(func(p *wire.Policy) {
		for _, name := range names {
			p.Officers = append(p.Officers, fmt.Sprintf("%s account=%[1]s %s", name, s.ReadSSHKeyOfPasskey(name)))
		}
	})
}

func (s *Site) ReadSSHKeyOfPasskey(account string) string {
	s.T.Helper()
	credentials := s.ReadAccount(account).Credentials
	i := slices.IndexFunc(credentials, func(k wire.Credential) bool { return k.Passkey != nil && k.Passkey.SSHKey != "" })
	if i < 0 {
		s.T.Fatalf("%s has no passkey that can sign: %+v", account, credentials)
	}
	return credentials[i].Passkey.SSHKey
}

func (d *Desk) NewBrowser() *Browser {
	b := d.Site.NewBrowser()
	b.Server = d.URL
	return b
}

// EnterName answers the desk's first page, with the right password if it asks for one.
func (d *Desk) EnterName(b *Browser, name string) *Page {
	d.Site.T.Helper()
	first, entered := b.Get("/"), Fields{"user": name, "password": rig.Password}
	if !first.HasForm("/sign-in", entered) {
		delete(entered, "password")
	}
	return first.Submit("/sign-in", entered)
}

// TouchPasskey signs the challenge of the page's first form with this action, and sends that form.
func (d *Desk) TouchPasskey(p *Page, action string, key *passkeytest.Key) *Page {
	d.Site.T.Helper()
	return p.AnswerFromOrigin(action, key, d.URL)
}

// SignIn returns a new browser of somebody from EnrolStaff, which shows the desk's first page.
func (d *Desk) SignIn(name string) *Browser {
	d.Site.T.Helper()
	return d.TouchPasskey(d.EnterName(d.NewBrowser(), name), "/sign-in/passkey", d.Passkeys[name]).RequireName("home").Browser
}

// ReadLogEntries returns the newest entries of the key-usage log that match.
func (s *Site) ReadLogEntries(q wire.LogQuery) (entries []*audit.Entry) {
	s.T.Helper()
	found, err := s.Node.NewClient("operator/test").GetLogEntries(s.T.Context(), q)
	rig.Check(s.T, err)
	for _, text := range found.Entries {
		entry, err := audit.ParseEntry([]byte(text))
		rig.Check(s.T, err)
		entries = append(entries, entry)
	}
	return entries
}

// OpenReportDesk starts a help desk, and returns a browser in which a member of its staff is signed in. Its paths are the desk's.
func (s *Site) OpenReportDesk() *Browser {
	s.T.Helper()
	d := s.StartDesk(`staff_accounts = ["bob"]`)
	d.EnrolStaff("bob")
	return d.SignIn("bob")
}

// AddPeopleForReport adds names that could be code, one person with only a phone, a reset, and a lock.
func (s *Site) AddPeopleForReport() (failures int) {
	s.T.Helper()
	for _, name := range []string{"<b>", "=SUM(1)", "*)(", "tess"} {
		s.Invite(name)
	}
	const number = "+41445550167"
	var added *wire.Answer
	code := s.ReceiveCode(number, func() {
		var err error
		added, err = s.Frontend.AddCredential(s.T.Context(), "tess", wire.NewCredential{
			Phone: &wire.Phone{Number: wire.NewSecret(number), Channel: wire.ChannelText},
		})
		rig.Check(s.T, err)
	})
	s.RequireDone(s.Frontend.ConfirmCredential(s.T.Context(), "tess",
		added.Issued.Credential, wire.Confirmation{Code: wire.NewSecret(code)}))
	s.EnrolApp(s.Invite("ann"))
	s.ResetAccount("ann")
	for ; ; failures++ {
		answer, err := s.Frontend.Verify(s.T.Context(), "<b>", wire.Verification{
			Code: wire.NewSecret(fmt.Sprintf("%06d", failures)),
		})
		rig.Check(s.T, err)
		if answer.Outcome == wire.Locked {
			return failures
		}
	}
}
