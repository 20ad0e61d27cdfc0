package push

import (
	"fmt"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// vapidTokens makes and keeps the tokens with which a sender identifies itself to each push service (RFC 8292).
type vapidTokens struct {
	key     *Key
	subject string

	mu       sync.Mutex
	byOrigin map[string]vapidToken
}

type vapidToken struct {
	header string
	madeAt time.Time
}

const (
	// tokenLife is half of the day that RFC 8292 allows, so that a clock can be hours off in either direction.
	tokenLife = 12 * time.Hour
	// tokenRenewal is over the hour for which Apple wants a token to be kept.
	tokenRenewal = 2 * time.Hour
	// maxTokens bounds the memory. People choose the hosts under a wildcard.
	maxTokens = 256
)

// authorizationFor returns the header Authorization for the push service with this origin.
func (v *vapidTokens) authorizationFor(origin string, now time.Time) (string, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	now = now.Round(0) // the token has the time of the wall clock, which may be corrected
	if kept, ok := v.byOrigin[origin]; ok && now.Sub(kept.madeAt).Abs() < tokenRenewal {
		return kept.header, nil
	}
	options := (&jose.SignerOptions{}).WithType("JWT")
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: v.key.private}, options)
	if err != nil {
		return "", fmt.Errorf("signing a VAPID token: %w", err)
	}
	claims := jwt.Claims{Audience: jwt.Audience{origin}, Subject: v.subject, Expiry: jwt.NewNumericDate(now.Add(tokenLife))}
	token, err := jwt.Signed(signer).Claims(claims).Serialize()
	if err != nil {
		return "", fmt.Errorf("signing a VAPID token: %w", err)
	}
	if v.byOrigin == nil || len(v.byOrigin) >= maxTokens {
		v.byOrigin = map[string]vapidToken{}
	}
	header := "vapid t=" + token + ", k=" + v.key.Public()
	v.byOrigin[origin] = vapidToken{header: header, madeAt: now}
	return header, nil
}
