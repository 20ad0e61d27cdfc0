package audit

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base32"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hiddeco/sshsig"
	"golang.org/x/crypto/ssh"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/cli"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit/index"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
	"strongroom.internal/tests/rig"
)

// quarter is a company on one node whose operators and officers sign. It lives through the next quarter of the calendar, and notes what
// it does in the words of the audit report. It takes none of its notes from the log.
type quarter struct {
	t       *testing.T
	clock   *site.Clock
	node    *site.ServedNode
	begin   time.Time
	dir     string
	signers map[string]ssh.Signer
	policy  wire.Policy
	web     *client.Client

	rows    map[string][][]string // by the id of a list in the report
	factors []*quarterFactor
}

// quarterFactor is somebody's authenticator, with the number of its uses.
type quarterFactor struct {
	site.App
	account, label, id        string
	accepted, refused, others int
}

var quarterPlaces = map[string]string{"192.0.2.7": "Zurich, Switzerland", "198.51.100.7": "Lisbon, Portugal"}

func startQuarter(t *testing.T) *quarter {
	q := &quarter{t: t, clock: &site.Clock{}, dir: t.TempDir(), signers: map[string]ssh.Signer{}, rows: map[string][][]string{}}
	soon := time.Now().UTC().Add(time.Hour)
	q.begin = time.Date(soon.Year(), (soon.Month()-1)/3*3+4, 1, 0, 0, 0, 0, time.UTC)
	q.node = site.StartNode(t, q.clock)
	q.node.Locate = func(a netip.Addr) account.Place { return account.Place{Label: quarterPlaces[a.String()]} }

	roster := wire.Roster{Approvals: 2}
	for _, name := range []string{"alice", "bob", "carol"} {
		roster.Operators = append(roster.Operators, wire.Operator{Name: name, Key: q.newSigner(name)})
	}
	_, err := q.node.NewClient("operator/alice").PutOperators(t.Context(), roster)
	rig.Check(t, err)
	q.policy = wire.Policy{Managed: true, AllowReveal: true, KeepNamesDays: 200, LogCountries: true, OfficerApprovals: 2, NoResetWait: true}
	q.policy.Officers = []string{"olga account=none " + q.newSigner("olga"), "otto account=none " + q.newSigner("otto")}
	q.storePolicy("alice", "bob")
	config, err := q.admit(wire.ClientRequest{Role: "frontend", Tenant: site.Tenant, Name: "web"}).TLS()
	rig.Check(t, err)
	q.web = q.connect(config)
	return q
}

func (q *quarter) path(name string) string { return filepath.Join(q.dir, name) }

// date is that of a day of the quarter, from 0.
func (q *quarter) date(day int) string { return q.begin.AddDate(0, 0, day).Format(time.DateOnly) }

func (q *quarter) advanceTo(day int) {
	q.clock.Advance(q.begin.AddDate(0, 0, day).Add(9 * time.Hour).Sub(q.clock.Now()))
}

// note adds a row to what a list must have. Its first cell is today's date.
func (q *quarter) note(list string, cells ...string) {
	q.rows[list] = append(q.rows[list], append([]string{q.clock.Now().UTC().Format(time.DateOnly)}, cells...))
}

func (q *quarter) newSigner(name string) (publicKey string) {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	rig.Check(q.t, err)
	q.signers[name], err = ssh.NewSignerFromKey(key)
	rig.Check(q.t, err)
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(q.signers[name].PublicKey())))
}

func (q *quarter) connect(config *tls.Config) *client.Client {
	c, err := client.New(client.Config{
		Nodes: []string{q.node.Address}, TLS: config, Timeout: rig.Patience, AttemptTimeout: rig.Patience,
	})
	rig.Check(q.t, err)
	q.t.Cleanup(c.Close)
	return c
}

// openSession does what client.NewSession does, by the node's clock.
func (q *quarter) openSession(name string) *client.Client {
	public, key, err := ed25519.GenerateKey(rand.Reader)
	rig.Check(q.t, err)
	encoded, err := x509.MarshalPKIXPublicKey(public)
	rig.Check(q.t, err)
	until := q.clock.Now().Add(time.Hour).UTC().Truncate(time.Second)
	text := strings.NewReader(node.SessionText(sha256.Sum256(encoded), until))
	signature, err := sshsig.Sign(text, q.signers[name], sshsig.HashSHA512, "strongroom-session-v1")
	rig.Check(q.t, err)
	session := &x509.Certificate{
		NotAfter: until, URIs: []*url.URL{{Scheme: "strongroom-session", Opaque: base64.RawURLEncoding.EncodeToString(signature.Marshal())}},
	}
	certificate, err := x509.CreateCertificate(rand.Reader, session, session, public, key)
	rig.Check(q.t, err)
	roots := x509.NewCertPool()
	roots.AddCert(q.node.Authority)
	return q.connect(&tls.Config{RootCAs: roots, Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: key}}})
}

func (q *quarter) approve(p *wire.Proposal, signers ...string) {
	q.t.Helper()
	for _, name := range signers {
		var err error
		p, err = q.openSession(name).Approve(q.t.Context(), p, q.signers[name])
		rig.Check(q.t, err)
	}
	if p.State != "done" {
		q.t.Fatalf("the proposal is %s %s:\n%s", p.State, p.Outcome, p.Text)
	}
}

// storePolicy has the first signer propose q.policy. It returns a function that notes one change.
func (q *quarter) storePolicy(signers ...string) (noteChange func(setting, before, after string)) {
	q.t.Helper()
	p, err := q.openSession(signers[0]).PutPolicy(q.t.Context(), site.Tenant, q.policy)
	rig.Check(q.t, err)
	q.approve(p, signers...)
	return func(setting, before, after string) {
		q.note("policy", setting, before, after, signers[0], strings.Join(signers, ", "), p.ID)
	}
}

func (q *quarter) admit(r wire.ClientRequest) client.Folder {
	q.t.Helper()
	folder := client.Folder(q.path(r.Name))
	key, err := folder.NewKey()
	rig.Check(q.t, err)
	r.PublicKey, r.KeyLifetimeSeconds = key, 365*24*60*60
	p, err := q.openSession("alice").AdmitClient(q.t.Context(), r)
	rig.Check(q.t, err)
	if strings.Contains(p.Text, "gets the account names of") != (r.NamesOf != nil) {
		q.t.Errorf("for the grant %q, operators sign:\n%s", r.NamesOf, p.Text)
	}
	q.approve(p, "alice", "carol")
	rig.Check(q.t, folder.Finish(node.SPIFFE(nodetest.TrustDomain, r.Role, r.Name).String(), q.node.Identity.Authority))
	return folder
}

// run runs the program, as a client if one is named, and returns all that it has written.
func (q *quarter) run(as string, wantCode int, args ...string) string {
	q.t.Helper()
	if as != "" {
		args = append(args, "--nodes", q.node.Address, "--credentials", q.path(as), "--timeout", rig.Patience.String())
	}
	var out strings.Builder
	program := cli.Program{Stdin: strings.NewReader(""), Stdout: &out, Stderr: &out, Now: q.clock.Now}
	if code := program.Run(q.t.Context(), args); code != wantCode {
		q.t.Fatalf("%q ends with %d, want %d:\n%s", args, code, wantCode, &out)
	}
	return out.String()
}

// hire creates an account, and its owner scans a QR code. label is how the report must name them.
func (q *quarter) hire(name, label string) *quarterFactor {
	q.t.Helper()
	_, err := q.web.PutAccount(q.t.Context(), name, wire.NewAccount{})
	rig.Check(q.t, err)
	invited, err := q.web.Invite(q.t.Context(), name, wire.NewInvitation{})
	rig.Check(q.t, err)
	return q.redeem(&quarterFactor{account: name, label: label}, invited.Issued.Invitation)
}

func (q *quarter) redeem(owner *quarterFactor, invitation wire.Secret) *quarterFactor {
	q.t.Helper()
	answer, err := q.web.AddCredential(q.t.Context(), owner.account, wire.NewCredential{Authenticator: &wire.Authenticator{}, Invitation: invitation})
	rig.Check(q.t, err)
	f := q.addFactor(owner, answer, answer.Issued.URI)
	q.note("seeds", fmt.Sprint(answer.Entry), f.label, "Revealed", f.id, "whoever had the invitation's link")
	q.signIn(f, quarterSignIn{service: "Portal", address: "192.0.2.7"})
	return f
}

func (q *quarter) addFactor(owner *quarterFactor, answer *wire.Answer, uri wire.Secret) *quarterFactor {
	parsed, err := url.Parse(uri.Reveal())
	rig.Check(q.t, err)
	seed, err := base32.StdEncoding.WithPadding(base32.NoPadding).DecodeString(parsed.Query().Get("secret"))
	rig.Check(q.t, err)
	f := &quarterFactor{
		App: site.App{Clock: q.clock, Seed: seed}, account: owner.account, label: owner.label,
		id: answer.Issued.Credential, others: 1,
	}
	q.factors = append(q.factors, f)
	return f
}

// quarterSignIn is an attempt. Without an address, it is one call, as a VPN makes it.
type quarterSignIn struct {
	service, address string
	isStepUp         bool
	refusal          string // empty: it is accepted
}

const (
	refusedAsWrong     = "Refused: wrong code or proof"
	refusedAsSuspended = "Refused: the account or the factor is suspended"
)

func (q *quarter) signIn(f *quarterFactor, s quarterSignIn) (id string) {
	q.t.Helper()
	q.clock.Advance(17 * time.Minute)
	ctx, proof := q.t.Context(), wire.Verification{Code: wire.NewSecret(f.NextCode())}
	if s.refusal == refusedAsWrong {
		proof.Code = wire.NewSecret(f.ComputeCode(f.LastStep / 2))
	}
	id, country, purpose := "not recorded", "not recorded", "not recorded"
	if s.address == "" {
		ctx = client.WithService(ctx, s.service)
	} else {
		request := wire.NewSignIn{Purpose: "browser", Service: s.service, Address: s.address}
		if purpose = "sign in with a browser"; s.isStepUp {
			request.Purpose, purpose = "change", "confirm a change of the account"
		}
		begun, err := q.web.BeginSignIn(ctx, f.account, request)
		rig.Check(q.t, err)
		id, proof.SignIn = begun.ID, begun.ID
		_, country, _ = strings.Cut(quarterPlaces[s.address], ", ")
	}
	answer, err := q.web.Verify(ctx, f.account, proof)
	rig.Check(q.t, err)
	if (answer.Outcome == wire.Accepted) != (s.refusal == "") {
		q.t.Fatalf("%s, %+v: %s", f.account, s, answer.Outcome)
	}
	result, count := s.refusal, &f.refused
	if s.refusal == "" {
		result, count = "Accepted", &f.accepted
	}
	*count++
	q.note("sign-ins", fmt.Sprint(answer.Entry), f.label, result, s.service, country, purpose, wire.BareSignInID(id))
	return id
}

// awaitEntry waits for what the node does by itself today. It isn't a read that is logged.
func (q *quarter) awaitEntry(query index.Query) {
	q.t.Helper()
	query.From = q.clock.Now().Truncate(24 * time.Hour)
	rig.Eventually(q.t, func(ctx context.Context) error {
		page, err := q.node.SearchLog(ctx, node.LogQuery{Query: query})
		if len(page.Found) == 0 {
			return errors.Join(err, fmt.Errorf("the log has no %+v", query))
		}
		return nil
	})
}
