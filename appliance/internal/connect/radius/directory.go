package radius

import (
	"context"

	"strongroom.internal/api/wire"
)

// Directory knows people and their passwords, as LDAP does. Its methods are called concurrently. An error means that it couldn't
// be asked: then nobody gets in. Errors are logged, so they quote no name and no password.
type Directory interface {
	// Find looks a name up.
	Find(ctx context.Context, name string) (Person, error)
	// Authenticate is Find, and refuses unless the password is that person's.
	Authenticate(ctx context.Context, name string, password wire.Secret) (Person, error)
	// Ready says whether the directory can be asked.
	Ready(ctx context.Context) error
}

// DomainDirectory is a Directory that gets names with their domains. It can then tell the long name of one person from the short name
// of another.
type DomainDirectory interface {
	Directory
	// WithStripDomains returns a Directory that removes one of these domains if the whole name finds nobody.
	WithStripDomains(domains []string) Directory
}

// Person is the answer of a Directory. Without an account, it is a refusal.
type Person struct {
	Account string
	Login   string // for the log; empty if the name is unknown
	// Exact says that the person's name has several spellings and Account is the chosen one, so Client.LowerCase must not change
	// it.
	Exact   bool
	Groups  []string
	Refused string // the reason of a refusal, for the log
	Advice  string // for the refused person, in Reply-Message
	// IsPasswordWrong says that the refusal counts towards the directory's lockout.
	IsPasswordWrong bool
	// Memberships are the same groups, for Client.GroupList.
	Memberships []Membership
	// Entry is whatever else the Directory has found, for Access.
	Entry any
}
