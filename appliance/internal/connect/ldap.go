package connect

import (
	"crypto/x509"

	"strongroom.internal/api/typed"
	"strongroom.internal/appliance/internal/base/certfile"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/people/directory"
)

// maxBindPassword bounds the password of bind_dn or of a mail server, in bytes.
const maxBindPassword = 1024

// ldapSettings is the table [ldap].
type ldapSettings struct {
	// The product. It sets `filter` and `account_attribute`. `other` turns a product's own checks of accounts off.
	// Default: detected. Limits: `active-directory`, `openldap` or `other`.
	Kind string `toml:"kind" example:"\"active-directory\""`
	// The servers, best first. `ldap://` uses StartTLS. Limits: 1 to 8, each `ldaps://HOST[:PORT]` or `ldap://HOST[:PORT]`. Required.
	URLs []string `toml:"urls" example:"[\"ldaps://ldap.acme.example\"]"`
	// The CA of the servers' certificates, in PEM, DER or PKCS #7. Default: those of the system.
	CAFile string `toml:"ca_file" path:""`
	// The service account that searches for users. Default: an anonymous search. Limits: needs `bind_password_file`.
	BindDN string `toml:"bind_dn"`
	// The file with the password of `bind_dn`. Limits: one line of up to 1,024 bytes, mode 600.
	BindPasswordFile *string `toml:"bind_password_file" path:""`
	// The distinguished name under which users are searched for. Required.
	BaseDN string `toml:"base_dn" example:"\"ou=people,dc=acme,dc=example\""`
	// The LDAP filter that exactly one entry must match. Default: that of `kind`. Limits: it has `{name}`, for what the user typed;
	// needed unless `kind` names a product.
	Filter string `toml:"filter" example:"\"(uid={name})\""`
	// The attribute that names the account. Default: the one that `filter` compares with the name; with only `kind`, the login.
	AccountAttribute string `toml:"account_attribute"`
	// The attribute with a user's email address. Default: `mail`.
	MailAttribute string `toml:"mail_attribute"`
	// The distinguished name under which groups are searched for. Default: the `dc=` parts of `base_dn`.
	GroupBaseDN string `toml:"group_base_dn"`
}

// newDirectory builds the directory client from [ldap]. It returns nil if the table is absent or too faulty to use.
func (s *ldapSettings) newDirectory(file config.Report) *directory.Directory {
	if s == nil {
		return nil
	}
	report := file.Table("ldap")
	c := directory.Config{
		URLs: s.URLs, BindDN: s.BindDN, BaseDN: s.BaseDN, Filter: s.Filter, AccountAttribute: s.AccountAttribute, MailAttribute: s.MailAttribute,
		Kind: directory.Kind(s.Kind), GroupBaseDN: s.GroupBaseDN,
	}
	if s.BindDN != "" || s.BindPasswordFile != nil {
		c.BindPassword = moveToWireSecret(secretFile{
			key: "bind_password_file", path: stringOrEmpty(s.BindPasswordFile), what: "the password of bind_dn", least: 1, most: maxBindPassword,
		}.read(report))
		if c.BindPassword.IsZero() {
			c.BindDN = "" // the problem is reported
		}
	}
	c.Authorities = readCAFile(report, s.CAFile)
	report.Add(c.Problems()...)
	d, _ := directory.New(c) // its error has the same problems
	return d
}

// readCAFile reads the file of the setting ca_file. It returns nil without one, and after a problem.
func readCAFile(report config.Report, path string) *x509.CertPool {
	if path == "" {
		return nil
	}
	bundle, err := certfile.Read(path)
	if err != nil {
		report.Addf("ca_file: %w", err)
		return nil
	}
	return bundle.Pool()
}

// ClientFile is the TOML file of commands and of PAM.
type ClientFile struct {
	ClientConfig
	nameSettings
	// The directory in which PAM and `--by-login` look users up. PAM then rejects offboarded users, and anyone who
	// isn't in it.
	LDAP *ldapSettings `toml:"ldap"`
}

// ReadClientDirectory reads the table [ldap] of a ClientFile. It returns nil if there is none.
func ReadClientDirectory(path string) (*directory.Directory, error) {
	var file ClientFile
	report, err := config.Decode(path, &file)
	if err != nil {
		return nil, err
	}
	d := file.LDAP.newDirectory(report)
	if d != nil && file.Credentials != "" {
		d.RecallGroupsFrom(file.Credentials)
		d.RecordGroups()
	}
	return d, report.Err()
}

// ReadClientNameRules reads the settings for names of a ClientFile.
func ReadClientNameRules(path string) (typed.NameRules, error) {
	var file ClientFile
	report, err := config.Decode(path, &file)
	if err != nil {
		return typed.NameRules{}, err
	}

	rules := typed.NameRules(file.nameSettings)
	report.Add(rules.CheckDomains())
	return rules, report.Err()
}
