// Package pamcheck judges whether the PAM services of a machine need both a first factor and a code.
//
//	stack.go        reads the auth lines of a service, with their includes
//	modules.go      what each module can return, and what its success proves
//	paths.go        follows every path through a stack, as libpam would
//	passwords.go    judges the lines for the first factor
//	sudo.go         judges the settings of sudo
//	sshd_config.go  reads the settings of sshd, and its Match blocks
//	sshd.go         judges each way into sshd
package pamcheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// Machine says what to inspect.
type Machine struct {
	Root     string   // of its file system
	Services []string // empty: those of defaultServices that exist
	Config   string   // the module's configuration that the caller tests
	Exempt   []string // the users, and the groups as %NAME, whom sshd or sudo lets in without a code on purpose
}

// Report is what an inspection has found. Each text names its file and line, if it has one.
type Report struct {
	Services       []string // that exist
	WithoutAddress []string // the services that tell the module no IP address, because of their settings
	Faults         []error
	Notes          []string
	Unjudged       []string // doubts about the services, which keep the verdict from being yes
	OutOfScope     []string // what no inspection covers
}

const sshdService = "sshd"

var defaultServices = []string{sshdService, "sudo", "sudo-i"}

// Inspect reads the machine's files, and asks sshd and sudo for their settings. It changes nothing.
func (m Machine) Inspect(ctx context.Context) *Report {
	report := &Report{}
	names := m.Services
	if len(names) == 0 {
		names = slices.DeleteFunc(slices.Clone(defaultServices), func(name string) bool {
			return m.findServiceFile(name) == ""
		})
	}
	if len(names) == 0 {
		report.addFault("this machine has none of the PAM services %q: name yours in --service", defaultServices)
	}

	for _, name := range names {
		m.inspectService(ctx, name, report)
	}
	if slices.Contains(report.Services, "sudo") {
		m.inspectSudo(ctx, report)
	}
	return report
}

func (m Machine) inspectService(ctx context.Context, name string, report *Report) {
	path := m.findServiceFile(name)
	if path == "" {
		report.addFault("there is no PAM service %q: --service takes the names of files in /etc/pam.d", name)
		return
	}
	report.Services = append(report.Services, name)

	stack, err := m.readStack(path, 0)
	if errors.Is(err, fs.ErrPermission) {
		report.addDoubt("%s, because its files can't be read: run this as root", name)
		return
	}
	if err != nil {
		report.addFault("%s: %w", name, err)
		return
	}

	own := stack.listOwnLines()
	if len(own) == 0 {
		report.addFault("%s: no auth line has %s, so nobody is asked for a code", path, ownModule)
		return
	}
	for _, line := range own {
		m.inspectOwnLine(line, report)
	}
	for _, line := range stack.listModuleLines() {
		action := cmp.Or(line.actions[moduleUnknown], line.actions["default"])
		if line.isMissing && (action == "bad" || action == "die") {
			report.addFault("%s: %s isn't installed, so PAM refuses whoever reaches this line", line.place, line.module)
		}
	}
	stack.inspectPasswordLines(name, report)

	if name == sshdService {
		m.inspectSSH(ctx, stack, report)
		return
	}
	m.inspectEmptyPasswords(name, stack, report) // sshd refuses those by itself
	ends := stack.listAdmissions(situation{service: name}, proof{})
	if len(ends) == 0 {
		report.addFault("%s: nobody can sign in, because no path through its auth lines succeeds", path)
	}
	report.judgeAdmissions(name, ends, own[0].place)
}

// moduleFolders are the patterns of the folders from which distributions load modules.
var moduleFolders = []string{"/usr/lib/*/security", "/usr/lib*/security", "/lib/*/security", "/lib*/security"}

func (m Machine) isInstalled(module string) bool {
	isIn := func(folder string) bool {
		found, _ := filepath.Glob(filepath.Join(m.Root, folder, module)) // a bad pattern finds nothing
		return len(found) > 0
	}
	return isIn("/") || slices.ContainsFunc(moduleFolders, isIn)
}

// inspectOwnLine checks that a line of our module can run, and reads the configuration that the caller tests.
func (m Machine) inspectOwnLine(line entry, report *Report) {
	if option := line.findUnknownOption(); option != "" {
		report.addFault("%s: the module has no option %q, so nobody can sign in", line.place, option)
	}

	used := line.findOption("config", "/etc/strongroom/pam.toml")
	if tested, err := filepath.Abs(m.Config); err != nil || filepath.Clean(used) != tested {
		report.addDoubt("%s, which %s uses: give it as --client-config", used, line.place)
	}
}

// judgeAdmissions reports each way in that lacks a factor. who names the service, and ownPlace is a line of our module.
func (r *Report) judgeAdmissions(who string, ends []proof, ownPlace string) {
	for _, end := range ends {
		switch {
		case !end.hasCode:
			r.addFault("%s lets users in without a code, because of %s. See pam.md", who, end.diversion)
		case end.hasFirstFactor:
		case end.unknownModule != "":
			r.addDoubt("whether %s needs a first factor, because the module in %s is unknown", who, end.unknownModule)
		default:
			r.addFault("%s lets users in with a code alone: no line before %s has to accept a password", who, ownPlace)
		}
	}
}

func (r *Report) addFault(format string, args ...any) {
	fault := fmt.Errorf(format, args...)
	if !slices.ContainsFunc(r.Faults, func(known error) bool { return known.Error() == fault.Error() }) {
		r.Faults = append(r.Faults, fault)
	}
}

func (r *Report) addDoubt(format string, args ...any) {
	if doubt := fmt.Sprintf(format, args...); !slices.Contains(r.Unjudged, doubt) {
		r.Unjudged = append(r.Unjudged, doubt)
	}
}

// findServiceFile returns the path of a service's file, or of an included one. It is empty if there is none.
func (m Machine) findServiceFile(name string) string {
	candidates := []string{filepath.Join("/etc/pam.d", name), filepath.Join("/usr/lib/pam.d", name)}
	if filepath.IsAbs(name) {
		candidates = []string{name}
	}

	for _, path := range candidates {
		if info, err := os.Stat(filepath.Join(m.Root, path)); err == nil && !info.IsDir() {
			return path
		}
	}
	return ""
}

// maxFileBytes is the size of the largest file that is read.
const maxFileBytes = 1 << 20

// readFile returns a file's bytes as they are, because libpam and sshd decode nothing either.
func (m Machine) readFile(path string) (string, error) {
	path = filepath.Join(m.Root, path)
	if info, err := os.Stat(path); err == nil && info.Size() > maxFileBytes {
		return "", fmt.Errorf("%s has more than %d bytes", path, maxFileBytes)
	}

	content, err := os.ReadFile(path)
	return string(content), err
}
