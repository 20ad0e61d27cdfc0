package machine

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"slices"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
)

// Webhook is where notices of a destination are posted. Seed is the sealed secret, with which the module signs.
type Webhook struct {
	URL     string `cbor:"1,keyasint"`
	Seed    []byte `cbor:"2,keyasint"`
	Version uint32 `cbor:"3,keyasint"`
	// IsExposed says that a stolen node had the secret.
	IsExposed bool `cbor:"120,keyasint,omitempty"`
}

// Host returns the host of the URL. Only that part may be shown, because the path may contain a secret.
func (w Webhook) Host() string {
	if u, err := url.Parse(w.URL); err == nil {
		return u.Host
	}
	return ""
}

func webhookKey(tenant string, destination Destination) string {
	return webhookPrefix + tenant + "\x00" + destination.String()
}

// Webhook reads where a tenant's notices are posted; found is false when they aren't.
func (s State) Webhook(tenant string, destination Destination) (w Webhook, found bool, err error) {
	return readRecord[Webhook](s, webhookKey(tenant, destination))
}

// SetWebhook sets where notices go. Without a URL it removes the webhook and all notices that wait for it.
type SetWebhook struct {
	Tenant      string      `cbor:"1,keyasint"`
	Destination Destination `cbor:"2,keyasint"`
	Webhook     Webhook     `cbor:"3,keyasint"`
}

func (w *SetWebhook) textLines(state State) ([]string, error) {
	old, _, err := state.Webhook(w.Tenant, w.Destination)
	return []string{
		"act: set-webhook", "tenant: " + quoteASCII(w.Tenant), "destination: " + w.Destination.String(),
		fmt.Sprintf("url: %s -> %s", quoteASCII(old.URL), quoteASCII(w.Webhook.URL)),
		fmt.Sprintf("version: %d -> %d", old.Version, w.Webhook.Version), fmt.Sprintf("secret: SHA-256 %x", sha256.Sum256(w.Webhook.Seed)),
	}, err
}

func (w *SetWebhook) check(string) error { return w.Destination.check() }

func (w *SetWebhook) decide(tx Tx, _ account.Time) (decision, error) {
	key := webhookKey(w.Tenant, w.Destination)
	if w.Webhook.URL != "" {
		result := decision{entryDraft: entryDraft{
			operation: "set-webhook", key: hsm.KeyWrapping, subject: w.Tenant,
			detail: fmt.Sprintf("%v at %s", w.Destination, w.Webhook.Host()),
		}, outcome: account.Done, write: func() { tx.Set([]byte(key), Encode(w.Webhook)) }}
		versions, err := State{tx}.Wrapping()
		if v := wrappingVersionOf(w.Webhook.Seed); v != 0 && !slices.Contains(versions.Versions(), v) { // retired since it was proposed
			result.outcome, result.write = account.Conflict, nil
		}
		return result, err
	}

	result := decision{
		entryDraft: entryDraft{operation: "remove-webhook", subject: w.Tenant, detail: w.Destination.String()},
		outcome:    account.NotFound,
	}
	_, found, err := State{tx}.Webhook(w.Tenant, w.Destination)
	if err != nil || !found {
		return result, err
	}

	result.outcome = account.Done
	outbox, err := State{tx}.Outbox(w.Tenant)
	if err != nil {
		return result, err
	}
	pending, err := State{tx}.noticeRecordsUnder(pendingPrefixOf(w.Tenant, w.Destination))
	result.write = func() {
		tx.Delete([]byte(key))
		for _, record := range pending {
			outbox.deleteNotice(tx, w.Tenant, record)
		}
		outbox.Waiting[w.Destination] = 0
		tx.Set([]byte(headPrefix+w.Tenant), Encode(outbox))
	}
	return result, err
}
