package connect

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"

	"strongroom.internal/api/client"
	"strongroom.internal/api/radius"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/appliance/internal/connect/directory"
	"strongroom.internal/appliance/internal/textfile"
)

// maxBindPassword is the length of the longest password of the one who searches, in bytes.
const maxBindPassword = 1024

// readDirectory reads the table [ldap] of a connector's configuration. It is nil after a problem.
func readDirectory(top table) *directory.Directory {
	t := top.table("ldap", "urls", "ca_file", "bind_dn", "bind_password_file", "base_dn", "filter", "account_attribute", "mail_attribute")
	c := directory.Config{
		URLs: t.rawList("urls"), BindDN: t.text("bind_dn"), BaseDN: t.rawText("base_dn"), Filter: t.rawText("filter"),
		AccountAttribute: t.text("account_attribute"), MailAttribute: t.text("mail_attribute"),
	}
	if c.BindDN != "" || t.keys.Exists("bind_password_file") {
		c.BindPassword = wireSecret(t.secret("bind_password_file", "the password of bind_dn", 1, maxBindPassword))
		if c.BindPassword.IsZero() {
			c.BindDN = "" // the problem is reported
		}
	}
	c.Authorities = t.authorities("ca_file")
	t.report(c.Problems()...)
	d, _ := directory.New(c) // its error has the same problems
	return d
}

// authorities reads the file that a key names. It is nil without the key, and after a problem.
func (t table) authorities(key string) *x509.CertPool {
	path := config.Beside(t.file, t.text(key))
	if path == "" {
		return nil
	}
	pool, err := readAuthorities(path)
	if err != nil {
		t.problem("%s: %w", key, err)
	}
	return pool
}

// readAuthorities reads certificates in PEM, or one in DER, as Windows exports it.
func readAuthorities(path string) (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	raw, err := textfile.ReadBytes(path, textfile.Small)
	if err != nil {
		return nil, err
	}
	if certificate, err := x509.ParseCertificate(raw); err == nil {
		pool.AddCert(certificate)
	} else if text, err := textfile.Read(path, textfile.Small); err != nil || !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s has no certificate in PEM or DER", path)
	}
	return pool, nil
}

// ldapForRadius is a radius.Directory.
type ldapForRadius struct {
	*directory.Directory
	cluster *client.Client
}

func (d ldapForRadius) Find(ctx context.Context, name string) (radius.Person, error) {
	person, err := d.Directory.Find(ctx, name)
	return d.findRadiusPerson(ctx, person, err)
}

func (d ldapForRadius) Authenticate(ctx context.Context, name string, password wire.Secret) (radius.Person, error) {
	person, err := d.Directory.Authenticate(ctx, name, password)
	return d.findRadiusPerson(ctx, person, err)
}

// findRadiusPerson adds the account to an answer of the directory.
func (d ldapForRadius) findRadiusPerson(ctx context.Context, p directory.Person, err error) (radius.Person, error) {
	if refusal, refused := errors.AsType[directory.Refusal](err); refused {
		return radius.Person{Refused: string(refusal)}, nil
	}
	if err != nil {
		return radius.Person{}, err
	}
	account, err := p.FindAccount(ctx, d.cluster)
	return radius.Person{Account: account, Exact: len(p.OtherSpellings) > 0, Groups: p.Groups}, err
}
