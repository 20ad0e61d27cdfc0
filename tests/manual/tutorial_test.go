//go:build e2e

package manual

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

var (
	signing        = rig.Exchange{Prompt: "Do you sign this text?", Answer: "yes"}
	passwords      = []rig.Exchange{{Prompt: "Password for the directory", Answer: rig.SearcherPassword}, {Prompt: "Password for the mail server", Answer: rig.MailPassword}}
	approveCommand = regexp.MustCompile(`strongroom proposal approve [a-z2-7]{16}`)
)

func TestTutorialLeadsFromTheDirectoryToTheVPN(t *testing.T) {
	staff := 7
	if isInterop() {
		staff = 2000
	}
	c := newCompany(t, staff)
	commands, proposals := c.followTutorial(t), len(c.listProposals(t))
	if t.Logf("%d people in %s: %d commands, %d proposals", staff, c.directory.Kind, commands, proposals); commands > 12 || proposals > 2 {
		t.Error("want at most 12 commands and 2 proposals")
	}
	for _, check := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"VPN", c.checkVPN},
		{"applications", c.signInToApplications},
		{"desk and SIEM", c.checkDeskAndSIEM},
		{"repeated and wrong runs", c.checkRepeatedAndWrongRuns},
		{"advice on trials", c.checkAdviceOnTrials},
		{"closed doors", c.checkClosedDoors},
		{"failed restart", c.checkFailedRestart},
		{"interruptions", c.checkInterruptions},
		{"rules and waiver", c.checkRulesAndWaiver},
		{"renamed gateway", c.checkRenamedGateway},
		{"keys in TPMs", c.checkKeysInTPMs},
		{"export", c.checkExport},
		{"suspended portal", c.checkSuspendedPortal},
		{"secret files", c.checkSecretFiles},
	} {
		if !t.Run(check.name, check.run) {
			return
		}
	}
}

// followTutorial runs the page's commands, and counts them.
func (c *company) followTutorial(t *testing.T) int {
	commands := codeblock.Commands(t, "block:tutorial-describe", "block:tutorial-propose", "block:tutorial-start",
		"block:tutorial-secrets", "block:tutorial-officers")
	var applying *rig.Terminal
	var said string
	for _, line := range commands {
		switch {
		case line == "editor company.toml":
			c.fillInExample(t)
		case strings.HasPrefix(line, "strongroom connect apply --wait"):
			c.requireNoChange(t, func() { said = rig.Converse(t, c.command(t, plan+"; [ $? = 5 ]"), passwords...) })
			requireNoSecret(t, said)
			applying = c.applyUntilItWaits(t, line)
		case line == "strongroom connect apply":
			c.enrolOfficers(t)
			said = rig.Converse(t, c.command(t, line), signing)
			requireNoSecret(t, said)
		case strings.HasPrefix(line, "strongroom proposal approve") && applying != nil:
			c.approve(t, applying.Shown())
			rig.Check(t, applying.Wait())
			said, applying = applying.Shown(), nil
			requireNoSecret(t, said)
		case strings.HasPrefix(line, "strongroom proposal approve"):
			c.approve(t, said)
		case strings.HasSuffix(line, ".secret"):
			if c.servers.isReal && !strings.Contains(said, line) {
				t.Errorf("apply doesn't print %s", line)
			}
			c.secrets[path.Base(line)] = strings.TrimSpace(c.run(t, c.servers.adapt(line), 0))
		default:
			c.run(t, line, 0)
		}
	}
	return len(commands)
}

// applyUntilItWaits answers each question once, and returns the command when it waits for the approval.
func (c *company) applyUntilItWaits(t *testing.T, line string) *rig.Terminal {
	dialogue := append(slices.Clone(passwords), signing)
	applying := rig.StartInTerminal(t, c.command(t, line), func(prompt string) (string, bool) {
		isPrompt := strings.HasSuffix(prompt, ": ") || strings.HasSuffix(prompt, "? ")
		if !isPrompt || len(dialogue) == 0 || !strings.HasPrefix(prompt, dialogue[0].Prompt) {
			return "", false
		}
		answer := dialogue[0].Answer
		dialogue = dialogue[1:]
		return answer, true
	})

	rig.Eventually(t, func(context.Context) error {
		if shown := applying.Shown(); !strings.Contains(shown, "waiting for the approval") {
			return fmt.Errorf("apply doesn't wait:\n%s", shown)
		}
		return nil
	})
	if c.units.countStarts() > 0 {
		t.Fatal("a service was started before the approval")
	}
	return applying
}

// fillInExample puts this company's addresses into the file that the tutorial shows.
func (c *company) fillInExample(t *testing.T) {
	c.run(t, "cat company.toml", 0, codeblock.Text(t, "block:tutorial-company"))
	c.editFile(t, "https://2fa.acme.example", c.portalURL, "https://desk.2fa.acme.example", c.deskURL,
		"192.0.2.10:1812", c.radiusAddress, "192.0.2.20", "127.0.0.1", "siem.acme.example:6514", c.startSIEM(t),
		"active-directory", c.directory.Kind, "ldaps://dc1.acme.example", c.directory.LDAPS, "smtp://mail.acme.example", c.mail.StartTLS,
		"[smtp]\n", "[smtp]\nca_file = 'acme-ca.pem'\n",
		"[helpdesk]\n", fmt.Sprintf("[portal.on.'root@%s']\nlisten = %q\n[portal.on.'root@%s']\nlisten = %q\n[helpdesk]\nlisten = %q\n",
			p1, c.backends[p1], p2, c.backends[p2], c.backends[inner]))
	if !isInterop() {
		c.editFile(t, "strongroom@acme.example", c.directory.BindDN, "\n[policy]", "folder = 'etc/strongroom'\n[policy]",
			"\n[portal.push]", keysInAFile+"\n[portal.push]")
	}
}

func nextCode(t *testing.T, seed string) string {
	return rig.OathtoolAt(t, seed, time.Now().Add(30*time.Second), "--totp")
}

func (c *company) enrolOfficers(t *testing.T) {
	c.awaitInvitations(t)
	for _, name := range officers {
		seed := c.newBrowser(t, p2).enrolWithApp(c.mail.Got(1, name+"@mail.example", "").Link())
		c.passkeys[name] = passkeytest.New(passkeytest.ES256, name)
		b := c.newBrowser(t, p1).get("/").enterPassword(name).submit("/step/code", url.Values{"code": {nextCode(t, seed)}})
		b.submit("/change", url.Values{"do": {"add-passkey"}, "id": nil}).touchPasskey("/passkey", c.passkeys[name].Create)
	}
}

func (c *company) checkVPN(t *testing.T) {
	code := nextCode(t, c.newBrowser(t, p1).enrolWithApp(c.mail.Got(1, "ann@mail.example", "").Link()))
	for _, attempt := range [][2]string{{"a wrong password", "Access-Reject"}, {rig.Password, "Access-Accept"}} {
		if said := c.askVPN(t, "ann", attempt[0]+code); !strings.Contains(said, "Received "+attempt[1]) {
			t.Errorf("%s and a right code: %s", attempt[0], said)
		}
	}
	for number := 1; number <= 2; number++ { // the second is about her new app: so the webhook has the portal's secret
		body := c.mail.Got(number, "ann@mail.example", "").Body
		if !strings.Contains(body, "At vpn: Type your password and then your code") {
			t.Errorf("mail %d doesn't say what to type at the VPN:\n%s", number, body)
		}
	}
	if log := c.units.find(p1, "portal").Said(); strings.Contains(log, claimedAddress) || !strings.Contains(log, "address="+browserAddress) {
		t.Errorf("behind the proxy, the portal doesn't see %s:\n%s", browserAddress, log)
	}
}

// signInToApplications signs in once. Each application then gets its code from one portal, and its token from the other.
func (c *company) signInToApplications(t *testing.T) {
	t.Helper()
	b, portals := c.newBrowser(t, p1), []string{p1, p2}
	for i, id := range []string{"wiki", "git"} {
		request := url.Values{"client_id": {id}, "redirect_uri": {"https://" + id + ".acme.example/callback"}}
		b.proxy = c.proxies[portals[i]]
		if b.get("/oidc/authorize?response_type=code&scope=openid&state=s&" + request.Encode()); i == 0 {
			b.enterPassword("otto").touchPasskey("/step/passkey", c.passkeys["otto"].Get)
		}
		if b.redirect != nil {
			b.page = b.redirect.String()
		}
		request.Set("code", b.find(`[?&]code=([\w.-]+)`))
		request.Set("grant_type", "authorization_code")
		request.Set("client_secret", c.secrets["app-"+id+".secret"])
		c.newBrowser(t, portals[1-i]).send(http.MethodPost, "/oidc/token", request).find(`"id_token"`)
	}
	rig.Eventually(t, func(context.Context) error {
		if first, second := c.newBrowser(t, p1).get("/oidc/keys").page, c.newBrowser(t, p2).get("/oidc/keys").page; first != second {
			return fmt.Errorf("the portals publish different keys:\n%s\n%s", first, second)
		}
		return nil
	})
}

func (c *company) checkDeskAndSIEM(t *testing.T) {
	c.newBrowser(t, inner).get("/").enterPassword("olga").touchPasskey("/sign-in/passkey", c.passkeys["olga"].Get).find("Sign out")
	c.run(t, "strongroom policy get acme --output json", 0, "olga account=olga sk-ecdsa", "otto account=otto sk-ecdsa", "omar account=omar sk-ecdsa")
	rig.Eventually(t, func(context.Context) error {
		if !c.siemHasSetup.Load() {
			return errors.New("the SIEM lacks the entry of the proposal")
		}
		return nil
	})
}

// awaitInvitations fails when no more mails come, or somebody gets two.
func (c *company) awaitInvitations(t *testing.T) {
	t.Helper()
	countMails := func() int { return strings.Count(c.mail.Said(), "MAIL {") }
	for sent := 0; sent < c.staff; sent = countMails() {
		rig.Eventually(t, func(context.Context) error {
			if countMails() == sent {
				return fmt.Errorf("%d of %d people are invited", sent, c.staff)
			}
			return nil
		})
	}
	isInvited := map[string]bool{}
	for _, m := range c.mail.All() {
		if to := m.Recipients[0]; isInvited[to] || to == "visitor@mail.example" || !strings.HasPrefix(m.Link(), c.portalURL+"/invitation#") {
			t.Errorf("a mail to %s: %s", to, m.Header["Subject"])
		}
		isInvited[m.Recipients[0]] = true
	}
}

// keysInAFile is for portals that have no TPMs yet. It takes the place of an empty line.
const keysInAFile = "oidc.token_keys_file = 'portal-tokens.pem'"
