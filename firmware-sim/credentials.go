package firmwaresim

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// Roles of certificates.
const (
	Frontend = "frontend"
	Helpdesk = "helpdesk"
	Verifier = "verifier"
	Auditor  = "auditor"
)

// Credentials are a client's certificate, its key, and the authority that it trusts: a directory with cert.pem, key.pem
// and authority.pem, as `strongroom --credentials` wants it. An operator has an SSH key in the place of the first two.
type Credentials struct{ Dir string }

// CertFile is the client's certificate chain, PEM.
func (c Credentials) CertFile() string { return filepath.Join(c.Dir, "cert.pem") }

// KeyFile is its key, PEM.
func (c Credentials) KeyFile() string { return filepath.Join(c.Dir, "key.pem") }

// AuthorityFile is the cluster's root, PEM.
func (c Credentials) AuthorityFile() string { return filepath.Join(c.Dir, "authority.pem") }

// TLS is a client's configuration.
func (c Credentials) TLS() (*tls.Config, error) {
	operator, err := c.loadOperatorKey()
	if err != nil {
		return nil, fmt.Errorf("reading credentials: %w", err)
	}
	if operator != nil {
		return client.Folder(c.Dir).Session(operator)
	}
	return client.Folder(c.Dir).TLS()
}

func (c Credentials) operatorKeyFile() string { return filepath.Join(c.Dir, "operator") }

// loadOperatorKey returns nil for credentials that aren't an operator's.
func (c Credentials) loadOperatorKey() (ssh.Signer, error) {
	raw, err := os.ReadFile(c.operatorKeyFile())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return ssh.ParsePrivateKey(raw)
}

func (c Credentials) hasCertificate() bool {
	_, err := os.Stat(c.CertFile())
	return err == nil
}

// renewAfter is the age from which a key is replaced; it expires after seven days.
const renewAfter = 5 * 24 * time.Hour

// isCompleteAndFresh says whether all files are there, and the key is good for some time.
func (c Credentials) isCompleteAndFresh() bool {
	_, err := os.Stat(c.AuthorityFile())
	made, errKey := os.Stat(c.CertFile())
	return err == nil && errKey == nil && time.Since(made.ModTime()) < renewAfter
}

// Operators are the names of the rack's operators. Two of them must approve a privileged operation.
var Operators = []string{"alice", "bob", "carol"}

// Operator is the credentials of the first operator.
func (r *Rack) Operator() Credentials {
	if former := r.legacyOperator(); former.hasCertificate() {
		return former
	}
	return r.OperatorNamed(Operators[0])
}

// legacyOperator returns the only operator of a cluster of an earlier release, which knows operators by certificates.
func (r *Rack) legacyOperator() Credentials { return Credentials{r.path(credentialsDir, "operator")} }

// NameOperators gives a cluster of an earlier release operators with keys. Its clients have to be let in again.
func (r *Rack) NameOperators(ctx context.Context) error {
	former := r.legacyOperator()
	if !former.hasCertificate() {
		return nil
	}
	r.printProgress("naming the operators of a cluster of an earlier release")
	if _, err := r.generateOperatorKeys(); err != nil {
		return err
	}
	operator, err := r.Client(former)
	if err != nil {
		return err
	}
	defer operator.Close()
	roster := wire.Roster{Approvals: 2}
	for _, name := range Operators {
		key, err := os.ReadFile(r.OperatorNamed(name).operatorKeyFile() + ".pub")
		if err != nil {
			return err
		}
		roster.Operators = append(roster.Operators, wire.Operator{Name: name, Key: string(key)})
	}
	if _, err := operator.PutOperators(ctx, roster); err != nil {
		return fmt.Errorf("naming the operators: %w", err)
	}
	if err := r.copyAuthorityToOperators(former.AuthorityFile()); err != nil {
		return err
	}
	folders, err := filepath.Glob(r.path(credentialsDir, "*"))
	for _, f := range folders {
		if !strings.HasPrefix(filepath.Base(f), "operator-") {
			err = errors.Join(err, os.RemoveAll(f))
		}
	}
	return err
}

// copyAuthorityToOperators gives all operators the certificate by which they know the cluster.
func (r *Rack) copyAuthorityToOperators(path string) error {
	authority, err := os.ReadFile(path)
	for _, name := range Operators {
		if err == nil {
			err = os.WriteFile(r.OperatorNamed(name).AuthorityFile(), authority, 0o644)
		}
	}
	return err
}

// OperatorNamed is the credentials of one of Operators.
func (r *Rack) OperatorNamed(name string) Credentials {
	return Credentials{r.path(credentialsDir, "operator-"+name)}
}

// generateOperatorKeys makes the operators' keys, and returns the flags with which init takes them.
func (r *Rack) generateOperatorKeys() (flags []string, err error) {
	for _, name := range Operators {
		if err := r.OperatorNamed(name).MakeOperator(); err != nil {
			return nil, fmt.Errorf("making the key of operator %s: %w", name, err)
		}
		flags = append(flags, "--operator", name+"="+r.OperatorNamed(name).operatorKeyFile()+".pub")
	}
	return flags, nil
}

// MakeOperator makes an operator's SSH key, as ssh-keygen does, unless there is one.
func (c Credentials) MakeOperator() error {
	if key, err := c.loadOperatorKey(); key != nil || err != nil {
		return err
	}
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return err
	}
	return errors.Join(os.MkdirAll(c.Dir, 0o700), writeSSHKeyPair(c.operatorKeyFile(), key, ""))
}

// writeSSHKeyPair writes an SSH key and its public half. Without a passphrase, the key is in clear.
func writeSSHKeyPair(path string, key crypto.Signer, passphrase string) error {
	private, err := ssh.MarshalPrivateKey(key, "")
	if passphrase != "" {
		private, err = ssh.MarshalPrivateKeyWithPassphrase(key, "", []byte(passphrase))
	}
	if err != nil {
		return err
	}
	public, err := ssh.NewPublicKey(key.Public())
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(path, pem.EncodeToMemory(private), 0o600),
		os.WriteFile(path+".pub", ssh.MarshalAuthorizedKey(public), 0o644))
}

// Approved has as many operators sign a proposal as it needs: Approved(ctx)(operator.PutPolicy(…)).
// What is like that already needs no proposal.
func (r *Rack) Approved(ctx context.Context) func(*wire.Proposal, error) error {
	return func(p *wire.Proposal, err error) error {
		if wire.ProblemName(err) == "no-change" {
			return nil
		}
		if err != nil {
			return err
		}
		operator, err := r.Client(r.Operator())
		if err != nil {
			return err
		}
		defer operator.Close()
		for _, name := range Operators {
			if p.State != "open" {
				break
			}
			key, err := r.OperatorNamed(name).loadOperatorKey()
			if err != nil {
				return err
			}
			if p, err = operator.Approve(ctx, p, key); err != nil {
				return fmt.Errorf("approving as %s: %w", name, err)
			}
		}
		if p.State != "done" {
			return fmt.Errorf("the proposal is %s: %s\n%s", p.State, p.Outcome, p.Text)
		}
		return nil
	}
}

// IssueClient makes a key, has the operators let its owner in, and keeps it in the rack. Tenant is empty for auditors.
// If it has made these credentials before, it returns them.
func (r *Rack) IssueClient(ctx context.Context, role, tenant, name string) (Credentials, error) {
	issued := Credentials{r.path(credentialsDir, filepath.Join(role, tenant, name))}
	if role == Auditor {
		issued.Dir = r.path(credentialsDir, role+"-"+name)
	}
	return r.ensureClient(ctx, issued, wire.ClientRequest{Role: role, Tenant: tenant, Name: name})
}

// IssueAuditorWithNames is IssueClient for an auditor who may see the account names of these tenants.
func (r *Rack) IssueAuditorWithNames(ctx context.Context, name string, tenants ...string) (Credentials, error) {
	issued := Credentials{r.path(credentialsDir, Auditor+"-"+name)}
	return r.ensureClient(ctx, issued, wire.ClientRequest{Role: Auditor, Name: name, NamesOf: tenants})
}

// ensureClient admits a client, unless its folder has a key that is still good.
func (r *Rack) ensureClient(ctx context.Context, issued Credentials, request wire.ClientRequest) (Credentials, error) {
	r.issuing.Lock()
	defer r.issuing.Unlock()
	if issued.isCompleteAndFresh() {
		return issued, nil
	}
	if err := r.admitNewClient(ctx, issued, request); err != nil {
		return Credentials{}, fmt.Errorf("letting %s %s in: %w", request.Role, request.Name, err)
	}
	return issued, nil
}

func (r *Rack) admitNewClient(ctx context.Context, to Credentials, request wire.ClientRequest) error {
	if err := os.RemoveAll(to.Dir); err != nil {
		return err
	}
	folder := client.Folder(to.Dir)
	var err error
	if request.PublicKey, err = folder.NewKey(); err != nil {
		return err
	}
	authority, err := os.ReadFile(r.Operator().AuthorityFile())
	if err != nil {
		return err
	}
	operator, err := r.Client(r.Operator())
	if err != nil {
		return err
	}
	defer operator.Close()
	if err := r.Approved(ctx)(operator.AdmitClient(ctx, request)); err != nil {
		return err
	}
	identity := "spiffe://" + r.trustDomain + "/" + request.Role + "/" + request.Name
	if request.Tenant != "" {
		identity = "spiffe://" + r.trustDomain + "/tenant/" + request.Tenant + "/" + request.Role + "/" + request.Name
	}
	return folder.Finish(identity, authority)
}

// Client makes an API client that knows the chassis given, or all. The caller closes it.
func (r *Rack) Client(c Credentials, chassis ...*Chassis) (*client.Client, error) {
	if len(chassis) == 0 {
		chassis = r.Chassis
	}
	config, err := c.TLS()
	if err != nil {
		return nil, err
	}
	return client.New(client.Config{Nodes: apiAddresses(chassis), TLS: config})
}

func apiAddresses(chassis []*Chassis) []string {
	var all []string
	for _, c := range chassis {
		all = append(all, c.APIAddr())
	}
	return all
}
