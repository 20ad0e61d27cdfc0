package pamcheck

import (
	"slices"
	"strings"
)

// inspectPasswordLines reports each line for a first factor whose users can't sign in, although others can. A jump that
// wasn't corrected for a new line does that.
func (s stack) inspectPasswordLines(service string, report *Report) {
	situations := []situation{{service: service}}
	if service == sshdService {
		situations = append(situations, situation{service: service, hasOneText: true}, situation{service: service, isAfterMethod: true})
	}
	admits := func(through string) bool {
		return slices.ContainsFunc(situations, func(where situation) bool {
			where.watchedLine = through
			isThrough := func(end proof) bool { return through == "" || end.hasPassedWatchedLine }
			return slices.ContainsFunc(s.listAdmissions(where, proof{}), isThrough)
		})
	}

	for _, line := range s.listModuleLines() {
		isFirstFactor := !line.isMissing && slices.Contains(firstFactorModules, line.moduleName())
		if isFirstFactor && !admits(line.place) && admits("") {
			report.addFault("%s: nobody whom %s accepts gets into %s: check the jumps of this line and those before it",
				line.place, line.moduleName(), service)
		}
	}
}

// inspectEmptyPasswords reports the users who have no first factor, if the stack allows that.
func (m Machine) inspectEmptyPasswords(service string, auth stack, report *Report) {
	lines := auth.listModuleLines()
	i := slices.IndexFunc(lines, func(e entry) bool { return e.moduleName() == "pam_unix.so" && slices.Contains(e.options, "nullok") })
	shadow, err := m.readFile("/etc/shadow")
	if i < 0 || err != nil {
		return
	}

	for line := range strings.Lines(shadow) {
		name, rest, _ := strings.Cut(line, ":")
		if strings.HasPrefix(rest, ":") && name != "root" && !slices.Contains(m.Exempt, name) {
			report.addFault("%s: nullok lets %q, whose password is empty, into %s with a code alone", lines[i].place, name, service)
		}
	}
}
