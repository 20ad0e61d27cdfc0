package connectsetup

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/portal/push"
	"strongroom.internal/appliance/internal/textfile"
)

// password names one of the passwords that the operator supplies.
type password string

const (
	ldapPassword password = "ldap"
	smtpPassword password = "smtp" // or the client secret of OAuth
)

// request asks a server to install a connector. It has secrets: never print it.
type request struct {
	Connector     string
	Answers       Answers
	Nodes         []string
	Authority     []byte // of the cluster
	LDAPAuthority []byte
	SMTPAuthority []byte
	Passwords     map[password]string // replace those that the server has
}

// reply is a server's answer to a request. It has a secret: never print it.
type reply struct {
	Error   string     // nothing was changed, but perhaps a key was made
	Missing []password // nothing was changed; ask again with these
	Notes   []string   // for the operator

	Hostname           string
	Folder             string
	PublicKey          []byte
	WebhookSecret      string // empty unless it is a portal that takes notices
	IsWebhookSecretNew bool
}

// installation is the work on one request.
type installation struct {
	part
	request *request
	folder  *folder
	config  string // the text of the configuration that counts
	reply   reply
	// warnings are the notes that also hold after a failure, and may explain it.
	warnings []string
}

// install writes a connector's files, and tries them. If the trial fails, it puts back the files that were there.
func install(ctx context.Context, r *request) reply {
	i := slices.IndexFunc(parts, func(p part) bool { return p.connector.Name == r.Connector })
	if i < 0 {
		return reply{Error: fmt.Sprintf("this version of Strongroom can't set up %q", r.Connector)}
	}
	f, err := openFolder(parts[i], r.Answers[flagFolder])
	if err != nil {
		return reply{Error: err.Error()}
	}
	x := &installation{part: parts[i], request: r, folder: f}
	if err := x.run(ctx); err != nil {
		return reply{Error: errors.Join(err, f.undo()).Error(), Notes: x.warnings}
	}
	x.reply.Notes = append(x.reply.Notes, x.warnings...)
	return x.reply
}

func (x *installation) configFile() string { return x.connector.Name + ".toml" }

func (x *installation) run(ctx context.Context) (err error) {
	configName, text, err := x.chooseConfig()
	if err != nil {
		return err
	}
	for _, p := range []password{ldapPassword, smtpPassword} {
		if x.lacks(x.passwordFile(p)) && x.request.Passwords[p] == "" {
			x.reply.Missing = append(x.reply.Missing, p)
		}
	}
	if x.reply.Missing != nil {
		return nil
	}
	if err := x.writeSupplied(); err != nil {
		return err
	}
	if err := x.makeSecrets(); err != nil {
		return err
	}
	if configName != "" {
		if err := x.folder.writePublic(configName, []byte(text)); err != nil {
			return err
		}
	}
	if err := x.collectKeys(); err != nil {
		return err
	}
	return x.try(ctx)
}

// chooseConfig sets x.config, and returns what to write. A file that somebody has edited stays, and the name is then that of a
// draft, or empty if the answers are those from which it began.
func (x *installation) chooseConfig() (name, text string, err error) {
	body := x.renderConfig(x.request, x.folder.credentials)
	text, path := x.withHeader(body), x.folder.pathOf(x.configFile())
	present, err := textfile.Read(path, textfile.Small)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", "", err
	}
	written, isEdited := inspectConfig(string(present))
	if err != nil || !isEdited {
		if x.config = text; err == nil && written != digestOf(body) {
			x.note("%s has changed; if the connector runs, restart it", path)
		}
		return x.configFile(), text, nil
	}
	if x.config = string(present); written == digestOf(body) {
		x.note("keeping %s with your edits", path)
		return "", "", nil
	}
	x.note("keeping %s with your edits, so your answers don't count for it. They are in %[1]s.new: copy what you need, or remove the "+
		"first file and run setup again", path)
	return x.configFile() + ".new", text, nil
}

// uses reports whether the configuration names a file in its own folder.
func (x *installation) uses(name string) bool {
	for line := range strings.Lines(x.config) {
		if !strings.HasPrefix(strings.TrimSpace(line), "#") && strings.Contains(line, quote(name)) {
			return true
		}
	}
	return false
}

func (x *installation) lacks(name string) bool { return x.uses(name) && !x.folder.has(name) }

func (x *installation) note(format string, args ...any) {
	x.reply.Notes = append(x.reply.Notes, fmt.Sprintf(format, args...))
}

// writeSupplied writes the passwords and the certificates of the request.
func (x *installation) writeSupplied() (err error) {
	for _, p := range []password{ldapPassword, smtpPassword} {
		if text := x.request.Passwords[p]; text != "" && x.uses(x.passwordFile(p)) {
			err = errors.Join(err, x.folder.writeSecret(x.passwordFile(p), text))
		}
	}
	for _, certificate := range [][]byte{x.request.LDAPAuthority, x.request.SMTPAuthority} {
		if name := authorityFile(certificate); x.lacks(name) {
			err = errors.Join(err, x.folder.writePublic(name, certificate))
		}
	}
	return err
}

// makeSecrets makes those that are missing. It gives the others to the connector: root may have copied them from another server.
func (x *installation) makeSecrets() (err error) {
	x.reply.IsWebhookSecretNew = x.lacks(webhookSecretFile)
	webhookKey := make([]byte, 32)
	_, _ = rand.Read(webhookKey) // it never fails
	for name, secret := range map[string]string{
		portalSecretFile:  rand.Text() + rand.Text(),
		vpnSecretFile:     rand.Text(),
		webhookSecretFile: "whsec_" + base64.StdEncoding.EncodeToString(webhookKey),
	} {
		if x.lacks(name) {
			err = errors.Join(err, x.folder.writeSecret(name, secret))
		}
	}
	if x.lacks(pushKeyFile) {
		_, errKey := push.EnsureKeyFile(x.folder.pathOf(pushKeyFile))
		err = errors.Join(err, errKey)
	}
	for _, name := range []string{
		portalSecretFile, vpnSecretFile, webhookSecretFile, pushKeyFile, x.passwordFile(ldapPassword), x.passwordFile(smtpPassword),
	} {
		if err == nil && x.uses(name) {
			err = x.folder.giveToConnector(name)
		}
	}
	return err
}

// collectKeys puts into the reply what the proposal needs. It follows the configuration, which may name other places than setup's.
func (x *installation) collectKeys() (err error) {
	var settings struct {
		Credentials       string `toml:"credentials" path:""`
		WebhookSecretFile string `toml:"webhook_secret_file" path:""`
		TLSKeyFile        string `toml:"tls_key_file" path:""`
	}
	path := x.folder.pathOf(x.configFile())
	if _, err := config.Decode(path, &settings); err != nil { // the trial reports the problems of single keys
		return err
	}
	if settings.Credentials == "" {
		return fmt.Errorf("%s: credentials: is needed, a folder", path)
	}
	x.reply.Folder = x.folder.path
	if x.reply.Hostname, err = os.Hostname(); err != nil {
		return err
	}
	if x.reply.PublicKey, err = x.folder.ensureKey(client.Folder(settings.Credentials), x.connector.Name, x.request.Authority); err != nil {
		return err
	}
	if x.folder.mayBeUnreadable(settings.TLSKeyFile) {
		x.note("warning: the user strongroom-%s must be able to read %s", x.connector.Name, settings.TLSKeyFile)
	}
	if settings.WebhookSecretFile == "" {
		return nil
	}
	secret, err := config.ReadSecret(settings.WebhookSecretFile, "the secret of the webhook", 1, maxAnswer)
	if err != nil {
		return err
	}
	defer secret.Destroy()
	x.reply.WebhookSecret = strings.TrimSpace(string(secret.Reveal()))
	return nil
}

func (x *installation) try(ctx context.Context) error {
	if err := reachAnyNode(ctx, x.request.Nodes); err != nil {
		return err
	}
	path := x.folder.pathOf(x.configFile())
	members, err := x.connector.TryForSetup(ctx, path)
	for _, warning := range connect.Warnings(path) {
		x.warnings = append(x.warnings, "warning: "+warning)
	}
	if err != nil {
		return withAdvice(err)
	}
	if x.connector.Name == syncPart.connector.Name {
		x.note("people in the directory who get an account: %d", members)
	}
	return nil
}

// dialTimeout bounds the test whether a node can be reached.
const dialTimeout = 3 * time.Second

// reachAnyNode only connects: the cluster doesn't know the connector's key yet.
func reachAnyNode(ctx context.Context, nodes []string) (problems error) {
	for _, address := range nodes {
		conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", address)
		if err == nil {
			return conn.Close()
		}
		problems = errors.Join(problems, err)
	}
	return fmt.Errorf("this server reaches no node of the cluster; check its firewall and its name service:\n%w", problems)
}
