package cli

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"strongroom.internal/api"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/policyfile"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

//go:embed policy.example.toml
var policyExample string

func newPolicyCommand(o *connection) *cobra.Command {
	return o.addConnectionFlags(newCommandGroup("policy", "Show and change the policy of a tenant", "",
		&cobra.Command{
			Use:     "get TENANT",
			Short:   "Show the policy of a tenant",
			Long:    "Settings that aren't shown have their defaults. `strongroom policy set --help` explains the names.",
			Example: "  strongroom policy get acme\n  strongroom policy get acme --output json >acme.json",
			RunE: o.runRequest(func(q request) (any, error) {
				t, err := o.getExistingTenant(q, q.args[0])
				if err != nil {
					return nil, err
				}
				return t.Policy, nil
			}),
		},
		newPolicySetCommand(o),
		newExampleCommand(o.Terminal, "Print a policy to start from", "  strongroom policy example >acme.toml", policyExample)))
}

func newPolicySetCommand(o *connection) *cobra.Command {
	var file string
	var replace, dryRun bool
	c := &cobra.Command{
		Use:   "set TENANT [NAME=VALUE...]",
		Short: "Change the policy of a tenant",
		Long: `Changes the settings that you name, and leaves the others as they are. The change takes effect on all nodes
at once. An empty value is the default. Lists are comma-separated; in minimum_versions and recovery_hours, each entry is
NAME:VALUE.

A file names settings too, and the others stay as they are. With --replace, all others except second_factor and
rule_exemptions get their defaults. To see the difference first, add --dry-run.`,
		Example: `  strongroom policy set acme browser_days=14 allow_recovery=true minimum_versions=iOS:9,macOS:10.11
  strongroom policy set acme --file acme.toml --dry-run`,
		PreRunE: func(c *cobra.Command, args []string) error {
			if len(args) == 1 && file == "" {
				return usageError(c, errors.New("name a setting, such as browser_days=14, or give --file"))
			}
			if err := applyPolicySettings(&wire.Policy{}, args[1:]); err != nil {
				return usageError(c, err)
			}
			return nil
		},
		RunE: o.runRequest(func(q request) (any, error) {
			t, err := o.getExistingTenant(q, q.args[0])
			if err != nil {
				return nil, err
			}
			next := t.Policy
			next.SecondFactor = "" // enrol_until changes it unless it is named
			if replace {
				next = wire.Policy{}
			}
			if file != "" {
				if next, err = readPolicyFile(file, next); err != nil {
					return nil, err
				}
			}
			if err := applyPolicySettings(&next, q.args[1:]); err != nil {
				return nil, err
			}
			next = policyfile.KeepUnnamed(t.Policy, next)
			then, err := api.Policy(&next) // before any value is shown: it may be a secret that was given by mistake
			if err != nil {
				return nil, cmp.Or(findOfficerMistake(next.Officers), err)
			}
			if err := api.CheckPolicySize(&next); err != nil {
				return nil, err
			}
			if err := o.checkRulesHaveEffects(t.Policy.Rules, next.Rules); err != nil {
				return nil, err
			}
			changes := describePolicyChanges(&t.Policy, &next)
			for _, change := range changes {
				o.Say("%s", change)
			}
			for _, warning := range slices.Concat(policyfile.Warnings(next), policyfile.WarnOfChange(t.Policy, next)) {
				o.Say("warning: %s", warning)
			}
			if len(changes) == 0 {
				o.Say("the policy is like that already")
				return next, nil
			}
			if !slices.Equal(t.Policy.Officers, then.Officers) || t.Policy.OfficerApprovals != next.OfficerApprovals {
				o.warnOfTooFewOfficers(then)
			}
			now, err := api.Policy(&t.Policy)
			if err != nil {
				return nil, err
			}
			if err := o.warnOfShutOutClients(q, t, now, then); err != nil {
				return nil, err
			}
			if dryRun {
				o.Say("nothing was proposed")
				return alreadyPrinted{}, nil
			}
			o.expectedLines = append(machine.Changes(now, then), "tenant: "+strconv.QuoteToASCII(q.args[0]))
			return q.PutPolicy(q.ctx, q.args[0], next)
		}),
	}
	c.Flags().StringVar(&file, "file", "", "File with settings: TOML, or JSON as strongroom policy get prints it")
	c.Flags().BoolVar(&replace, "replace", false, "Reset all other settings to their defaults")
	c.Flags().BoolVar(&dryRun, "dry-run", false, "Show what would change, and propose nothing")
	o.addNewTenantFlag(c)
	_ = c.MarkFlagFilename("file", "toml", "json")
	c.SetHelpFunc(func(c *cobra.Command, args []string) {
		c.Long += "\n\nSettings:\n" + strings.TrimRight(policySettingsHelp(), "\n")
		c.Parent().HelpFunc()(c, args)
	})
	return c
}

// warnOfShutOutClients names the clients that have to apply the access rules after a change of the tenant's policy.
func (o *connection) warnOfShutOutClients(q request, tenant *wire.Tenant, present, wanted *account.Policy) error {
	if !wanted.HasEnforcedRules() {
		return nil
	}
	seen, err := q.GetCluster(q.ctx) // a new tenant's policy doesn't show the feature level
	if err != nil || seen.FeatureLevel < account.LevelRuleExemptions {
		return err
	}
	known, err := q.GetClients(q.ctx)
	if err != nil {
		return err
	}

	var identities []string
	for _, c := range known.Clients {
		identities = append(identities, c.Identity)
	}
	names := machine.ListSignInClients(tenant.Name, identities)
	for _, warning := range policyfile.WarnOfShutOutClients(present.AccessPolicy, wanted.AccessPolicy, names) {
		o.Say("warning: %s", warning)
	}
	return nil
}

// checkRulesHaveEffects refuses a new or changed rule without an effect, and warns of a stored one.
func (o *connection) checkRulesHaveEffects(stored, next []wire.Rule) (err error) {
	for _, warning := range access.WarnOfExemptions(next) {
		o.Say("warning: %s", warning)
	}

	for _, idle := range access.ListIdleRules(next) {
		if idle.IsAmong(stored) {
			o.Say("warning: %v", idle)
		} else {
			err = errors.Join(err, idle)
		}
	}
	return err
}

// policySettingsHelp lists a policy's settings with their documentation.
func policySettingsHelp() string {
	settings := pflag.NewFlagSet("", pflag.ContinueOnError)
	settings.SortFlags = false
	for _, f := range listAPIFields(&wire.Policy{}) {
		if !api.IsStepUpSetting(f.name) {
			settings.Var(f, f.name, f.helpText())
		}
	}
	var b strings.Builder
	for line := range strings.Lines(settings.FlagUsagesWrapped(124)) {
		line = strings.TrimPrefix(line, "      ") // of short names
		b.WriteString(strings.Replace(line, "--", "  ", 1))
	}
	return b.String()
}

// applyPolicySettings changes settings, each of which is written NAME=VALUE.
func applyPolicySettings(p *wire.Policy, settings []string) error {
	fields := make(map[string]apiField)
	for _, f := range listAPIFields(p) {
		fields[f.name] = f
	}
	for _, setting := range settings {
		name, value, ok := strings.Cut(setting, "=")
		f, known := fields[name]
		switch {
		case !ok:
			return fmt.Errorf("%s: must be NAME=VALUE", setting)
		case !known:
			return config.Unknown(name, maps.Keys(fields))
		case value == "" && name == "rule_exemptions":
			p.RuleExemptions = []string{} // nil would keep them
			continue
		case value == "":
			f.value.SetZero()
			continue
		}
		value, err := textfile.ConvertSSHKeys(value) // before a list is split: a key's comment may have a comma
		if err == nil && name == "officers" {
			p.Officers, err = splitOfficers(value)
		} else if err == nil {
			err = f.Set(value)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if err := api.CheckStepUpSetting(name, f.value.IsZero()); err != nil {
			return err
		}
	}
	return nil
}

// findOfficerMistake explains a refused entry of officers without quoting it. It is nil if the usual message will do.
func findOfficerMistake(officers []string) error {
	for i, officer := range officers {
		officer = strings.TrimSpace(officer)
		if _, err := machine.ParseOfficers([]string{officer}); err == nil {
			continue
		}
		if problem := textfile.DescribeInvisible([]byte(officer)); problem != "" {
			return fmt.Errorf("officers: entry %d %s; copy the key again", i+1, problem)
		}
		if !strings.Contains(officer, " ") {
			return fmt.Errorf("officers: entry %d must be a name, a space, and an SSH public key", i+1)
		}
	}
	return nil
}

func describePolicyChanges(old, next *wire.Policy) (changes []string) {
	value := func(f apiField) string {
		isEmptyList := f.value.Kind() == reflect.Slice && f.value.Len() == 0
		if isEmptyList || (f.value.IsZero() && f.Type() != "bool") {
			return "the default"
		}
		return term.Text(f.value)
	}
	now := listAPIFields(next)
	for i, f := range listAPIFields(old) {
		if was, is := value(f), value(now[i]); was != is && !isLongSetting(f.name) {
			changes = append(changes, fmt.Sprintf("%s: %s, was %s", f.name, is, was))
		}
	}
	before, _ := api.Policy(old) // the caller has checked both
	after, _ := api.Policy(next)
	return append(changes, slices.DeleteFunc(machine.Changes(before, after), func(line string) bool { return !isLongSetting(line) })...)
}

// isLongSetting takes a setting's name, or a line that begins with it. Such settings are shown as operators sign them.
func isLongSetting(text string) bool {
	return strings.HasPrefix(text, "rules") || strings.HasPrefix(text, "groups") || strings.HasPrefix(text, "enrol_accounts")
}

func readPolicyFile(path string, p wire.Policy) (wire.Policy, error) {
	b, err := textfile.ReadPublic(path, textfile.Small)
	if err == nil {
		p, err = policyfile.Parse(b, p)
	}
	if err != nil {
		return p, fmt.Errorf("reading the policy %s: %w", path, err)
	}
	return p, nil
}
