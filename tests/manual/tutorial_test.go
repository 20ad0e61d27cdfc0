//go:build e2e

package manual

import (
	"context"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// company has what the tutorial needs before its first command.
type company struct {
	rack      *rig.Rack
	desk      *rig.Desk
	servers   servers
	directory *rig.Directory
	mail      *rig.MailServer
	staff     int

	portalURL, radiusAddress string
}

// newCompany has 2,000 people in Samba, or else a few in slapd. Ann is in Staff through another group, and the visitor isn't.
func newCompany(t *testing.T) *company {
	isInterop := os.Getenv("STRONGROOM_SAMBA") != ""
	c := &company{
		rack: rig.Open(t, firmwaresim.Config{Dir: t.TempDir(), Nodes: 1}), servers: newServers(t, isInterop),
		directory: rig.StartCompany(t, "ann", "visitor"), mail: rig.StartMailServer(t), staff: 4,
		portalURL: "http://" + strings.Replace(rig.FreeAddress(t), "127.0.0.1", "localhost", 1), radiusAddress: rig.FreeAddress(t),
	}
	if isInterop {
		c.staff = 2000
	}
	c.desk = c.rack.Desk(t)
	c.directory.AddGroup("Engineering", "ann")
	c.directory.AddGroup("Staff", "Engineering")
	c.directory.AddMany(c.staff-1, "Staff")
	rig.Check(t, os.Symlink(c.directory.Authority, c.desk.Path("acme-ca.pem")))
	return c
}

// command is a line on the operator's machine.
func (c *company) command(t *testing.T, line string) *exec.Cmd {
	command := exec.CommandContext(rig.Deadline(t, 2*rig.Patience), "bash", "-c", line)
	command.Dir = c.desk.Path("")
	path := c.servers.dir + ":" + strings.TrimSuffix(rig.Binary(t), "/strongroom") + ":" + os.Getenv("PATH")
	command.Env = append(os.Environ(), "HOME="+command.Dir, "XDG_CONFIG_HOME=", "PATH="+path)
	return command
}

var (
	signing        = rig.Exchange{Prompt: "Do you sign this text?", Answer: "yes"}
	printedPrompt  = regexp.MustCompile(`^(.*?)(?: \[[^\]]*\])?:(?: (.*))?$`)
	startsService  = regexp.MustCompile(`^ssh root@(\S+) systemctl enable --now strongroom-connect@(\w+)$`)
	approveCommand = regexp.MustCompile(`strongroom proposal approve [a-z2-7]{16}`)
)

// printedDialogue is that of the tutorial, with this company's addresses and passwords.
func (c *company) printedDialogue(t *testing.T) (dialogue []rig.Exchange) {
	here := map[string]string{
		"https://2fa.acme.example": c.portalURL, "192.0.2.10": c.radiusAddress, "192.0.2.20": "127.0.0.1",
		"active-directory": c.directory.Kind, "ldaps://dc1.acme.example": c.directory.LDAPS, "smtp://mail.acme.example": c.mail.StartTLS,
		"Password for the directory": rig.SearcherPassword, "Password for the mail server": rig.MailPassword,
	}
	if c.directory.Kind == "openldap" {
		here["strongroom@acme.example"] = c.directory.BindDN
	}
	for line := range strings.Lines(rig.Block(t, "tutorial.md", "text")) {
		parts := printedPrompt.FindStringSubmatch(strings.TrimSpace(line))
		x := rig.Exchange{Prompt: parts[1], Answer: parts[2]}
		for _, printed := range parts[1:] {
			if answer, differs := here[printed]; differs {
				x.Answer = answer
			}
		}
		dialogue = append(dialogue, x)
	}
	return append(dialogue, signing)
}

func TestTutorialLeadsFromTheDirectoryToTheVPN(t *testing.T) {
	c, began := newCompany(t), time.Now()
	page := rig.Page(t, "tutorial.md")
	var commands []string
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)\n```").FindAllStringSubmatch(page, -1) {
		commands = append(commands, strings.Split(block[1], "\n")...)
	}

	var setupSaid, vpnSecret string
	for _, line := range commands {
		if strings.HasPrefix(line, "ssh ") && c.servers.isReal && !strings.Contains(line, " check ") && !strings.Contains(setupSaid, line) {
			t.Errorf("setup doesn't print %s", line)
		}
		switch service := startsService.FindStringSubmatch(line); {
		case strings.HasPrefix(line, "ssh-keygen "):
			rig.Converse(t, c.command(t, line), rig.Exchange{Prompt: "Enter passphrase"}, rig.Exchange{Prompt: "Enter same passphrase"})
		case strings.HasPrefix(line, "strongroom connect setup"):
			line += " --smtp-ca " + c.mail.Dir + "/tls.pem" + c.servers.setupFlags()
			setupSaid = rig.Converse(t, c.command(t, line), c.printedDialogue(t)...)
			if strings.Contains(setupSaid, rig.SearcherPassword) || strings.Contains(setupSaid, rig.MailPassword) {
				t.Errorf("the terminal shows a password:\n%s", setupSaid)
			}
		case strings.HasPrefix(line, "strongroom proposal approve"):
			rig.Converse(t, c.command(t, approveCommand.FindString(setupSaid)+" --credentials ~/.config/strongroom/bob"), signing)
		case service != nil && service[2] == "directory":
			if sent := len(c.mail.All()); sent > 0 {
				t.Errorf("%d mails came before the synchronisation was started", sent)
			}
			c.servers.startService(t, service[1], service[2])
		case service != nil:
			c.servers.startService(t, service[1], service[2]).Await("listening")
		case strings.HasSuffix(line, "vpn.secret"):
			vpnSecret = strings.TrimSpace(rig.Converse(t, c.command(t, c.servers.adapt(line))))
		default:
			rig.Converse(t, c.command(t, c.servers.adapt(line)))
		}
	}

	c.awaitInvitations(t)
	seed := enrolWithApp(t, c.portalURL, c.mail.Got(1, "ann@mail.example", "").Link())
	code := rig.OathtoolAt(t, seed, time.Now().Add(30*time.Second), "--totp")
	for _, attempt := range [][2]string{{"a wrong password", "Access-Reject"}, {rig.Password, "Access-Accept"}} {
		said := rig.Shell(t, "", fmt.Sprintf(`echo 'User-Name = ann, User-Password = "%s", Message-Authenticator = 0x00' | `+
			"radclient -r 10 -t 2 %s auth %s || true", attempt[0]+code, c.radiusAddress, vpnSecret))
		if !strings.Contains(said, "Received "+attempt[1]) {
			t.Errorf("%s and a right code: %s", attempt[0], said)
		}
	}
	c.mail.Got(2, "ann@mail.example", "") // of her new app: so the webhook has the portal's secret

	proposals, signatures := c.proposalsOfSetup(t), 0
	for _, p := range proposals {
		signatures += len(p.ApprovedBy)
	}
	t.Logf("%d people in %s: %d commands, %d proposal, %d signatures, %v", c.staff, c.directory.Kind, len(commands), len(proposals), signatures,
		time.Since(began).Round(time.Second))
	if len(commands) > 12 || len(proposals) != 1 || signatures > 2 {
		t.Error("want at most 12 commands, one proposal and 2 signatures")
	}
	if !t.Failed() {
		c.runSetupAgain(t)
	}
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

var (
	hiddenField = regexp.MustCompile(`<input type="hidden" name="(\w+)"[^>]* value="([^"]*)"`)
	seedOnPage  = regexp.MustCompile(`secret=([A-Z2-7]+)`)
)

// enrolWithApp uses an invitation as a browser without JavaScript does, and returns the seed.
func enrolWithApp(t *testing.T, portal, link string) (seed string) {
	t.Helper()
	jar, err := cookiejar.New(nil)
	rig.Check(t, err)
	browser := &http.Client{Jar: jar, Timeout: rig.Patience}
	read := func(answer *http.Response, err error) string {
		rig.Check(t, err)
		defer answer.Body.Close()
		page, err := io.ReadAll(answer.Body)
		if err != nil || answer.StatusCode != http.StatusOK {
			t.Fatalf("%s, %v:\n%s", answer.Status, err, page)
		}
		return string(page)
	}
	submit := func(page, action, field, value string) string {
		_, form, _ := strings.Cut(page, `action="`+action+`"`)
		form, _, _ = strings.Cut(form, "</form>")
		values := url.Values{}
		for _, hidden := range hiddenField.FindAllStringSubmatch(form, -1) {
			values.Set(hidden[1], html.UnescapeString(hidden[2]))
		}
		values.Set(field, value)
		return read(browser.PostForm(portal+action, values))
	}
	page := submit(read(browser.Get(link)), "/invitation", "link", link)
	found := seedOnPage.FindStringSubmatch(page)
	if found == nil {
		t.Fatalf("no seed is on the page:\n%s", page)
	}
	if page = submit(page, "/enrol", "code", rig.Oathtool(t, found[1], "--totp")); !strings.Contains(page, "Your app is set up") {
		t.Fatalf("after the first code:\n%s", page)
	}
	return found[1]
}
