package connect

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/portal"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// PortalTrial is what `check` prints only for a portal. All portals must have the same fingerprints.
type PortalTrial struct {
	SecretFingerprint string `json:"secret_fingerprint,omitzero"`
	KeysFingerprint   string `json:"token_keys_fingerprint,omitzero"`
	oidc.ModuleSpeed
}

const (
	publishedKeysTimeout = 5 * time.Second
	maxPublishedKeys     = 1 << 20 // bytes
)

// addPortalChecks adds the checks of the portal's secret and its keys, for Try and for monitoring.
func (s *service) addPortalChecks(c portal.Config, settings *oidcSettings) {
	s.tryPortal = func(trial Trial) (result PortalTrial, err error) {
		result.SecretFingerprint = computeFingerprint(c.Secret.Reveal())
		if c.OIDC == nil {
			return result, nil
		}
		result.KeysFingerprint = computeFingerprint(strings.Join(listKeyIDs(c.OIDC.Keys.Set(time.Now())), " "))
		for _, warning := range settings.listKeyWarnings(trial.Config) {
			s.log.Warn(warning + `. See "The signing key" in oidc.md`)
		}
		if c.OIDC.Keys.IsInModule() && !trial.Offline {
			result.ModuleSpeed, err = c.OIDC.Keys.MeasureModule()
		}
		return result, err
	}
	s.requiredProbe = func(ctx context.Context) error { return s.checkTenantOfReceipts(ctx, c.ReceiptsFor) }
	if c.OIDC == nil {
		return
	}
	s.addAdvisoryProbe(func(ctx context.Context) []error { return comparePublishedKeys(ctx, c.OIDC) })
	s.addAdvisoryProbe(func(ctx context.Context) []error { return s.warnOfVerifiedEmail(ctx, c.OIDC) })
	if c.OIDC.Keys.IsInModule() {
		s.addHealthCheck("module", c.OIDC.Keys.CheckModule)
	} else {
		s.addHealthCheck("token-keys", c.OIDC.Keys.CheckFile)
	}
}

// askForEmailChoice is the step that is left in a tenant that is older than the safe default of unverified_email.
const askForEmailChoice = "ID tokens call each address in the directory verified. Set unverified_email in [oidc]: " +
	"true if users can change their own address, and otherwise false"

// warnOfVerifiedEmail returns askForEmailChoice if it applies. It returns nothing if the cluster doesn't answer.
func (s *service) warnOfVerifiedEmail(ctx context.Context, provider *oidc.Provider) []error {
	sendsAddresses := slices.ContainsFunc(provider.Clients, func(c *oidc.Client) bool { return c.AskPassword })
	if !sendsAddresses || provider.UnverifiedEmail != nil {
		return nil
	}

	tenant, err := s.cluster.GetEligibility(ctx, wire.EligibilityQuery{Platform: "none"})
	if err != nil || tenant.IsNewTenant {
		return nil
	}
	return []error{errors.New(askForEmailChoice)}
}

// checkTenantOfReceipts checks that receipts_for_tenant names the portal's own tenant.
// It passes if the key isn't admitted yet, which Try reports.
func (s *service) checkTenantOfReceipts(ctx context.Context, tenant string) error {
	if tenant == "" {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	identity, err := s.findOwnIdentity(ctx)
	if err != nil || strings.Contains("/"+identity, "/tenant/"+tenant+"/") {
		return nil
	}
	return fmt.Errorf("receipts_for_tenant: %q is not the tenant of this portal's key, %s, so nobody can sign in; "+
		"correct the name", tenant, identity)
}

// computeFingerprint returns a short digest for comparing a value between portals.
// It reveals nothing about a random secret, or about the keys derived from it.
func computeFingerprint(text string) string {
	mac := hmac.New(sha256.New, []byte("strongroom/portal-fingerprint/v1"))
	mac.Write([]byte(text))
	return hex.EncodeToString(mac.Sum(nil)[:8])
}

func (s *oidcSettings) listKeyWarnings(configPath string) (warnings []string) {
	const danger = "oidc.token_keys_file: a copy of this file signs anybody into any application; "
	if s.Module == nil {
		return []string{danger + "keep the key in a TPM or a token instead"}
	}
	if s.TokenKeysFile != "" {
		warnings = append(warnings, danger+"remove the setting once all portals have signed with their modules for a day")
	}
	absolute, _ := filepath.Abs(configPath)
	if _, err := os.Stat(PortalTPMDropInLink); err != nil && absolute == (Connector{Name: "portal"}).PackagedConfig() && s.Module.Path == DefaultTPM {
		warnings = append(warnings, "oidc.module: the package's service can't open the TPM without "+PortalTPMDropInLink)
	}
	return warnings
}

func listKeyIDs(set jose.JSONWebKeySet) (ids []string) {
	for _, key := range set.Keys {
		ids = append(ids, key.KeyID)
	}
	slices.Sort(ids)
	return ids
}

// comparePublishedKeys checks that the portal at the public address publishes the same token keys as this one.
func comparePublishedKeys(ctx context.Context, provider *oidc.Provider) []error {
	address := provider.Issuer + oidc.KeysPath
	published, err := fetchKeySet(ctx, address)
	if err != nil {
		return []error{fmt.Errorf("oidc: the token keys weren't compared with the published ones; that is normal before a portal runs with [oidc]: %w", err)}
	}
	if ours, theirs := listKeyIDs(provider.Keys.Set(time.Now())), listKeyIDs(published); !slices.Equal(ours, theirs) {
		return []error{fmt.Errorf("oidc: %s publishes keys that differ from this portal's, "+
			"so applications will refuse tokens; give all portals the same clients, "+
			"and the same files in public_keys_dir or token_keys_file", address)}
	}
	return nil
}

func fetchKeySet(ctx context.Context, address string) (set jose.JSONWebKeySet, _ error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return set, err
	}
	web := http.Client{
		Timeout:       publishedKeysTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	response, err := web.Do(request)
	if err != nil {
		return set, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return set, fmt.Errorf("%s answers with status %d", address, response.StatusCode)
	}
	if json.NewDecoder(io.LimitReader(response.Body, maxPublishedKeys)).Decode(&set) != nil {
		return set, fmt.Errorf("%s answers with no JWK set of up to 1 MiB", address)
	}
	return set, nil
}
