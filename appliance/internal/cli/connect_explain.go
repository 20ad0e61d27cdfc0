package cli

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"strongroom.internal/api"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/policyfile"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
)

func newExplainCommand(t *term.Terminal) *cobra.Command {
	var question connect.Question
	var path, address, draft string
	c := &cobra.Command{
		Use: "explain", Short: "Explain why a user may or may not sign in to an application",
		Long: `Prints the user's groups, why each access rule matches or not, and which of their second factors count. Run it on
the server whose connector has the application; for PAM, give --config. It needs no password, changes nothing, and sends
no push notification.

Exit code 4: the user is denied access. 78: the configuration is wrong.`,
		Example: `  strongroom connect explain --name ann --application vpn --address 203.0.113.7
  strongroom connect explain --name ann --application wiki --file acme.toml`,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			if question.Address, err = netip.ParseAddr(address); err != nil && address != "" {
				return usageError(c, errors.New("--address must be an IP address, such as 203.0.113.7"))
			}
			if draft != "" {
				if err := readDraft(draft, &question); err != nil {
					return fmt.Errorf("reading the rules in %s: %w", draft, err)
				}
			}
			log := hardenAndCreateLogger(t, connect.Portal)
			log.SetLevel(hclog.Error) // a connector's check has its warnings
			explainer, err := connect.OpenExplainer(path, log)
			if err != nil {
				return err
			}
			defer explainer.Close()
			explanation, err := explainer.Explain(c.Context(), question)
			if err != nil {
				return err
			}
			if !explanation.GetsIn {
				err = term.WithExit(term.ExitRefused, errors.New(explanation.Why))
			}
			return cmp.Or(t.Print(explanation), err)
		},
	}
	c.Flags().StringVar(&question.Name, "name", "", "The user's login name")
	c.Flags().StringVar(&question.Application, "application", wire.MyAccount, "The id of an OpenID client, or the service of another connector")
	c.Flags().IntVar(&question.Gateway, "gateway", 1, "Which of several gateways with this service, in the order of the file")
	c.Flags().StringVar(&address, "address", "", "The user's IP address (default: unknown)")
	c.Flags().StringVar(&draft, "file", "", "Test the rules and the policy of this file before they are signed")
	c.Flags().StringVar(&path, "config", "", "Configuration of the application's connector (default: those of the package)")
	_ = c.MarkFlagRequired("name")
	_ = c.MarkFlagFilename("config", "toml")
	_ = c.MarkFlagFilename("file", "toml", "json")
	return c
}

// readDraft adds what a policy file or a company.toml would change to a question.
func readDraft(path string, question *connect.Question) error {
	text, err := textfile.ReadPublic(path, textfile.Small)
	if err != nil {
		return err
	}
	document, err := policyfile.ParseDocument(text)
	if err != nil {
		return err
	}

	settings, hasTable := document.Values["policy"].(map[string]any)
	isCompany := hasTable || document.Values["tenant"] != nil
	if !isCompany {
		settings = document.Values
	}
	settings = maps.Clone(settings)
	maps.DeleteFunc(settings, func(key string, _ any) bool { return !slices.Contains(draftSettings, key) })
	if isCompany || document.Values["rules"] != nil {
		if question.Draft, err = readDraftRules(path, document); err != nil {
			return err
		}
	} else if len(settings) == 0 {
		return errors.New("it has no table [[rules]], and no setting that decides a sign-in")
	}

	var draft wire.Policy
	report := document.NewReport()
	policyfile.Decode(report, settings, &draft)
	question.DraftPolicy = func(policy *access.Policy) {
		next := wire.Policy{PasskeyRPID: policy.Passkeys.RPID, PasskeyOrigins: policy.Passkeys.Origins}
		if !isCompany { // which turns off the switches that it leaves out
			next.PasskeyRequired, next.PasskeyDeviceBound = policy.Passkeys.Required, policy.Passkeys.DeviceBound
			next.PasskeyUserVerification = policy.Passkeys.UserVerification
			next.NoWebDevices, next.AllowAppPasswords = policy.NoWebDevices, !policy.NoAppPasswords
		}
		policyfile.Decode(report, settings, &next)
		*policy = access.DescribeDraft(next, !policy.NoPhones)
	}
	return report.Err()
}

// draftSettings are those of a policy that access.DescribeDraft reads.
var draftSettings = []string{
	"passkey_rp_id", "passkey_origins", "passkey_required", "passkey_user_verification", "passkey_device_bound",
	"no_web_devices", "allow_app_passwords",
}

// readDraftRules reads only the keys groups, groups_may_be_empty, rule_clients, rule_exemptions and rules.
// A group can have its distinguished name, as in a company's file.
func readDraftRules(path string, document *config.Document) (connect.Draft, error) {
	keys := document.Values
	const mayBeEmpty, clients, exemptions = "groups_may_be_empty", "rule_clients", "rule_exemptions"
	if policy, has := keys["policy"].(map[string]any); has || keys["tenant"] != nil {
		// A company's file clears what it leaves out, except the lists of clients.
		keys = map[string]any{"groups": keys["groups"], "rules": keys["rules"], mayBeEmpty: policy[mayBeEmpty]}
		keys[exemptions] = policy[exemptions]
		if policy[clients] != nil {
			keys[clients] = policy[clients]
		}
	}
	maps.DeleteFunc(keys, func(key string, _ any) bool {
		return !slices.Contains([]string{"groups", "rules", mayBeEmpty, clients, exemptions}, key)
	})
	document.Values = keys
	named, err := policyfile.Apply(document, wire.Policy{}) // before anybody is asked
	if err != nil {
		return nil, err
	}

	return func(list wire.AccessRules) (*wire.AccessRules, []string, error) {
		if err := applyDraftRules(document, &list); err != nil {
			return nil, nil, fmt.Errorf("reading the rules in %s: %w", path, err)
		}
		return &list, named.RuleExemptions, nil
	}, nil
}

// applyDraftRules changes a list as `policy set` would: what the document leaves out stays.
func applyDraftRules(document *config.Document, list *wire.AccessRules) error {
	policy, err := policyfile.Apply(document, wire.Policy{
		Groups: maps.Clone(list.Groups), GroupsMayBeEmpty: list.GroupsMayBeEmpty, RuleClients: list.RuleClients,
	})
	if err != nil {
		return err
	}

	list.Rules, list.GroupsMayBeEmpty, list.RuleClients = policy.Rules, policy.GroupsMayBeEmpty, policy.RuleClients
	list.Groups = map[string]string{}
	for name, group := range policy.Groups {
		if list.Groups[name], err = directory.NormalGroup(group); err != nil {
			return fmt.Errorf("groups: %+q: %w", name, err)
		}
		policy.Groups[name] = "00000000-0000-0000-0000-000000000000" // a policy takes only ids
	}
	_, err = api.Policy(&policy)
	return err
}
