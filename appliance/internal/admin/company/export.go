package company

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"reflect"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/cluster/durable"
)

// Export writes the company's file for a tenant that was set up in another way. A plan for that file finds nothing to change.
type Export struct {
	Tenant, Folder string
	Servers        []string // each is searched for all connectors
}

// Write replaces no file, and changes nothing else.
func (e Export) Write(ctx context.Context, o *Operator, path string) error {
	if err := e.checkFlags(path); err != nil {
		return term.WithExit(term.ExitUsage, err)
	}
	r, err := o.newRun(ctx)
	if err != nil {
		return err
	}
	file := withoutEmpty(table{"tenant": e.Tenant, "folder": e.Folder})
	r.Company = &Company{document: &config.Document{Path: path, Values: file}}
	r.settings.Tenant, r.settings.Folder = e.Tenant, e.Folder
	for _, name := range e.Servers {
		if err := r.findInstances(ctx, server(name)); err != nil {
			return err
		}
	}
	if err := r.readTenant(ctx); err != nil {
		return err
	}
	r.exportSettings()
	r.exportPolicy(r.has.tenant.Policy)
	r.exportConnectors(portalPart, radiusPart) // again, because enrol_group follows from the policy
	if err := durable.WriteFile(path, []byte("# "+fileHint+"\n"+hidePasswords(formatCompany(file))), 0o644); err != nil {
		return err
	}
	r.Say("wrote %s", path)
	return nil
}

func (e Export) checkFlags(path string) error {
	if err := checkTenant(e.Tenant); err != nil {
		return fmt.Errorf("--tenant: %w", err)
	}
	for _, name := range e.Servers {
		if err := checkServer(name); err != nil {
			return fmt.Errorf("--from: %w", err)
		}
	}
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s exists; name a new file with --file", path)
	}
	return nil
}

// findInstances adds each connector that has a configuration on a server. Its public files stay there, under absolute paths.
func (r *run) findInstances(ctx context.Context, at server) (err error) {
	before := len(r.instances)
	for _, p := range parts {
		in := &instance{part: p, server: at, settings: table{}}
		if _, err := r.send(ctx, in, request{Step: stepInspect}); err != nil {
			return err
		}
		if in.state.Config == "" {
			continue
		}
		if in.settings, err = in.readPresentSettings(); err != nil {
			return err
		}
		for _, s := range listPaths(in.settings) {
			if s.isAttachment() || secretKey.MatchString(s.key) && !s.isSecret() {
				s.set(resolvePath(in.state.Folder, s.value))
			}
		}
		r.Say("found %s", in)
		r.instances = append(r.instances, in)
	}
	if len(r.instances) == before {
		return fmt.Errorf("%s has no file such as portal.toml or radius.toml; if they aren't in %s, give --folder", at, packageConfigs)
	}
	return nil
}

func (r *run) exportSettings() {
	r.exportSharedSettings()
	r.exportConnectors(parts...)
	r.exportConnectors(portalPart, deskPart) // again, because their gateways follow from the table of RADIUS
}

func (r *run) exportConnectors(some ...*part) {
	for _, p := range some {
		if all := r.instances.of(p); len(all) > 0 {
			r.exportConnector(all)
		}
	}
}

// exportSharedSettings moves to the top of the file what all connectors agree on.
func (r *run) exportSharedSettings() {
	for _, key := range sharedKeys {
		var users []table
		for _, in := range r.instances {
			if slices.Contains(in.inherits, key) && in.settings[key] != nil {
				users = append(users, pickKeys(in.settings, key))
			}
		}
		common := intersectTables(users)
		for _, s := range listPaths(common) {
			if s.isSecret() { // at the top, its name would stand for another file
				delete(s.owner, s.key)
			}
		}
		if common[key] != nil {
			r.document.Values[key] = common[key]
		}
	}
}

// exportConnector writes what the file doesn't give each server yet: first for all of them, and then for single ones.
func (r *run) exportConnector(all instances) {
	p, own := all[0].part, table{}
	r.document.Values[p.Name] = own
	findMissing := func(in *instance) table {
		given := r.newInstance(p, in.server).settings
		p.addKeyDefaults(given, r.listNodes(), r.settings.Folder)
		return subtractTables(in.settings, given)
	}
	var missing []table
	var servers []string
	for _, in := range all {
		missing, servers = append(missing, findMissing(in)), append(servers, string(in.server))
	}
	own = intersectTables(missing)
	r.document.Values[p.Name], own["servers"] = own, newList(servers...)
	for _, in := range slices.Concat(all, all) { // twice, because a new table can bring defaults with it
		if rest := findMissing(in); len(rest) > 0 {
			own["on"] = mergeTables(tableAt(own, "on"), table{string(in.server): rest})
		}
	}
	if gateway := r.has.tenant.Gateway; p == smsPart && gateway != nil {
		own["url"] = digestInURL.ReplaceAllString(gateway.URL, "")
	}
	if p == smsPart {
		r.Say("warning: look for tokens in [[sms.providers]] before you share the file. They belong in password_file")
	}
}

// intersectTables returns the settings that all tables have with the same value.
func intersectTables(all []table) table {
	common := mergeTables(all...)
	for key, value := range common {
		var inner []table
		for _, t := range all {
			if tableAt(t, key) != nil {
				inner = append(inner, tableAt(t, key))
			}
			if !reflect.DeepEqual(t[key], value) {
				delete(common, key)
			}
		}
		if len(inner) == len(all) {
			common[key] = intersectTables(inner)
		}
	}
	return common
}

// subtractTables returns the layer that turns the given settings into the wanted ones.
func subtractTables(wanted, given table) table {
	layer := table{}
	for key := range mergeTables(wanted, given) {
		switch {
		case reflect.DeepEqual(wanted[key], given[key]):
		case wanted[key] == nil:
			layer[key] = ""
		case tableAt(wanted, key) != nil && tableAt(given, key) != nil:
			layer[key] = subtractTables(tableAt(wanted, key), tableAt(given, key))
		default:
			layer[key] = wanted[key]
		}
	}
	return layer
}

// exportPolicy adds a policy to the document. It also names each setting that is off, if the file's default would turn it on.
func (c *Company) exportPolicy(policy wire.Policy) {
	file, values := c.document.Values, encodeWire(policy)
	defaults, _ := c.completePolicy(policy, false)
	for key, value := range encodeWire(defaults) {
		switch value.(type) {
		case bool:
			setDefault(values, key, false)
		case []any:
			setDefault(values, key, []any{})
		}
	}
	if len(policy.Rules) > 0 {
		setDefault(values, "rule_clients", []any{})
	}
	maps.Copy(file, pickKeys(values, "groups", "rules"))
	maps.DeleteFunc(values, func(key string, _ any) bool {
		// If the file named the exemptions, apply would remove those that an admission adds later.
		return key == "officers" || key == "rule_exemptions" || misplacedKeys[key] != ""
	})
	file["policy"] = values
	for _, o := range parseOfficers(policy.Officers) {
		setDefault(file, "officers", table{})
		tableAt(file, "officers")[o.Name] = withoutEmpty(table{"account": o.Account, "keys": newList(o.Keys...)})
	}
}

const fileHint = "A company for `strongroom connect plan` and `apply`. See company.md."

// formatCompany writes the tables in the order of the example.
func formatCompany(file table) string {
	text := formatTable(pickKeys(file, "tenant")) + formatTable(pickKeys(file, "other_applications")) +
		formatTable(pickKeys(file, append([]string{"folder", "help"}, textKeys...)...))
	for _, key := range []string{"policy", "officers", "groups", "rules", "ldap", "smtp", "portal", "radius", "directory", "helpdesk", "sms", "siem"} {
		if file[key] != nil {
			text += "\n" + formatTable(pickKeys(file, key))
		}
	}
	return text
}
