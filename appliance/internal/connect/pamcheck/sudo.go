package pamcheck

import (
	"context"
	"encoding/csv"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"strongroom.internal/cluster/text"
)

const sudoers = "/etc/sudoers"

// sudoServicePattern matches the lines in which sudo -V tells root its PAM services.
var sudoServicePattern = text.NewPattern(`(?m)^PAM service name to use.*: (\S+)$`)

// inspectSudo judges the settings with which sudo asks nothing, or uses another service than those already inspected.
func (m Machine) inspectSudo(ctx context.Context, report *Report) {
	report.OutOfScope = append(report.OutOfScope, "NOPASSWD rules of sudo")
	defaults, err := m.listSudoDefaults(ctx)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, exec.ErrNotFound):
		report.OutOfScope = append(report.OutOfScope, "the Defaults of sudo")
		return
	case err != nil:
		report.addDoubt("the Defaults of sudo, because cvtsudoers can't read %s: run this as root", sudoers)
		return
	}

	services := m.judgeSudoDefaults(defaults, report)
	version := exec.CommandContext(ctx, "sudo", "-V")
	version.Env = append(os.Environ(), "LC_ALL=C")
	said, _ := version.Output() // without sudo, no service of it is in use
	for _, match := range sudoServicePattern.FindAllSubmatch(said, -1) {
		services = append(services, string(match[1]))
	}

	for _, name := range services {
		switch {
		case slices.Contains(report.Services, name):
		case m.findServiceFile(name) == "":
			report.addFault("sudo uses the PAM service %q, so PAM falls back to \"other\": copy /etc/pam.d/sudo to /etc/pam.d/%s",
				name, name)
		default:
			m.inspectService(ctx, name, report)
		}
	}
}

// sudoDefault is one setting of a Defaults line.
type sudoDefault struct {
	kind        string // such as "defaults", "defaults_user" or "defaults_command"
	binding     string // the users, hosts or commands, with commas between them
	name, value string
}

// listSudoDefaults has sudo's own parser read the settings, with all includes and aliases.
func (m Machine) listSudoDefaults(ctx context.Context) (defaults []sudoDefault, _ error) {
	path := filepath.Join(m.Root, sudoers)
	if _, err := os.Stat(path); err != nil {
		return nil, err
	}
	output, err := exec.CommandContext(ctx, "cvtsudoers", "-e", "-s", "aliases,privileges", "-f", "csv", path).Output()
	if err != nil {
		return nil, err
	}

	table := csv.NewReader(strings.NewReader(string(output)))
	table.FieldsPerRecord, table.LazyQuotes = -1, true
	rows, err := table.ReadAll()
	for _, row := range rows {
		if len(row) >= 5 {
			defaults = append(defaults, sudoDefault{kind: row[0], binding: row[1], name: row[2], value: row[4]})
		}
	}
	return defaults, err
}

// judgeSudoDefaults reports the settings that turn authentication off, and returns the PAM services that others name.
func (m Machine) judgeSudoDefaults(defaults []sudoDefault, report *Report) (services []string) {
	const advice = "If that is meant, name its users in --exempt"
	isNotExempt := func(name string) bool { return !slices.Contains(m.Exempt, name) }

	for _, d := range defaults {
		isForExempt := d.kind == "defaults_user" && !slices.ContainsFunc(strings.Split(d.binding, ","), isNotExempt)
		switch {
		case isForExempt, d.kind == "defaults_command": // the latter is like a NOPASSWD rule
		case d.name == "authenticate" && d.value == "false":
			report.addFault("%s: sudo asks for no code, because of `Defaults %s`. %s",
				sudoers, strings.TrimSpace(d.binding+" !authenticate"), advice)
		case d.name == "exempt_group" && d.value != "false" && isNotExempt("%"+d.value):
			report.addFault("%s: sudo asks for no code, because of `Defaults exempt_group=%s`. %s", sudoers, d.value, advice)
		case d.name == "pam_service", d.name == "pam_login_service", d.name == "pam_askpass_service":
			services = append(services, d.value)
		}
	}
	return services
}
