package oidc

import (
	"context"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/go-jose/go-jose/v4"
	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/text"
)

// ClientKeys are the public keys of a client. They are read again every hour, and when a token names an unknown one. If that
// fails, the old ones stay.
type ClientKeys struct {
	source string
	read   func(context.Context) ([]byte, error)
	log    hclog.Logger

	mu                sync.Mutex // guards the rest
	keys              []jose.JSONWebKey
	loadedAt, triedAt time.Time
}

const (
	maxKeySet        = 1 << 20
	clientKeysMaxAge = time.Hour
	fetchTimeout     = 5 * time.Second
	// fetchPause limits the fetches that strangers can cause with unknown key ids.
	fetchPause = 10 * time.Second
)

// KeysAt returns the JWK set at a URL. It doesn't fetch them yet.
func KeysAt(address string, log hclog.Logger) (*ClientKeys, error) {
	web := &http.Client{Timeout: fetchTimeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	return &ClientKeys{source: address, log: log, read: func(ctx context.Context) ([]byte, error) {
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
		if err != nil {
			return nil, err
		}
		answer, err := web.Do(r)
		if err != nil {
			return nil, err
		}
		defer answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			return nil, fmt.Errorf("the server with the client's keys answers with status %d", answer.StatusCode)
		}
		return textfile.ReadAll(answer.Body, address, maxKeySet)
	}}, checkURL(address)
}

// KeysIn reads the JWK set in a file.
func KeysIn(path string, log hclog.Logger) (*ClientKeys, error) {
	k := &ClientKeys{source: path, log: log, read: func(context.Context) ([]byte, error) { return textfile.Read(path, maxKeySet) }}
	return k, k.load(context.Background(), time.Now())
}

// load reads the JWK set, and replaces the cached keys. It skips unusable keys, as RFC 7517, Section 5, asks.
func (k *ClientKeys) load(ctx context.Context, now time.Time) error {
	content, err := k.read(ctx)
	if err != nil {
		return err
	}
	var set struct{ Keys []json.RawMessage }
	_ = json.Unmarshal(content, &set) // then it has no keys
	var keys []jose.JSONWebKey
	for _, raw := range set.Keys {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(raw) != nil || !key.IsPublic() || key.Use == "enc" {
			continue
		}
		if !utf8.Valid(raw) && text.HasReplacement(key.KeyID) {
			return fmt.Errorf("%s has a kid in another encoding: %w", k.source, text.CheckUTF8(content))
		}
		if public, is := key.Key.(*rsa.PublicKey); !is || public.N.BitLen() >= 2048 {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return fmt.Errorf(`%s must be a JWK set, {"keys": [...]}, with a public key for signatures; RSA needs 2048 bits`, k.source)
	}
	k.keys, k.loadedAt = keys, now
	return nil
}

// findKeys returns the keys with an id, or all keys if the id is empty.
func (k *ClientKeys) findKeys(ctx context.Context, id string, now time.Time) ([]any, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if (len(k.keysWithID(id)) == 0 || now.Sub(k.loadedAt) > clientKeysMaxAge) && now.Sub(k.triedAt) > fetchPause {
		k.triedAt = now
		if err := k.load(context.WithoutCancel(ctx), now); err != nil { // others wait for it too
			k.log.Error("reading the keys of an OpenID client", "from", k.source, "error", err)
		}
	}
	if len(k.keys) == 0 {
		return nil, errors.New("no keys of the client are available to verify its signature; check keys_url or keys_file")
	}
	return k.keysWithID(id), nil
}

func (k *ClientKeys) keysWithID(id string) (keys []any) {
	for _, key := range k.keys {
		if id == "" || key.KeyID == id {
			keys = append(keys, key.Key)
		}
	}
	return keys
}
