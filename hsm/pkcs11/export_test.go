package pkcs11

import "github.com/miekg/pkcs11"

// Nests says whether the module takes an unwrap template in an unwrap template.
func Nests(b *Backend) bool { return b.features.nestsTemplates }

// Keeper is the session that keeps the login.
func Keeper(b *Backend) pkcs11.SessionHandle {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.login.keeper
}

// Delivers says whether a module, fit or not, can seal a seed to a device in a format.
func Delivers(c Config, format uint32) error {
	b, err := connect(c)
	if err != nil {
		return err
	}
	defer func() { _ = b.Close() }()
	return b.withSession(func(s *session, p *cryptoki) error {
		t := newProbe(s, p)
		for _, earlier := range []func() (string, error){t.tryHMACSHA1, t.tryWrappingKey, t.trySealing} {
			if _, err := earlier(); err != nil {
				return err
			}
		}
		return t.tryEnvelopeFormat(format)
	})
}

// BlockSearches does what the making of a key on a token does, until release is called.
func BlockSearches() (release func()) {
	tokenObjectsMu.Lock()
	return tokenObjectsMu.Unlock
}
