package pamcheck

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"strongroom.internal/cluster/text"
)

// stack is the auth lines of a service. Those of an included file stand in the place of its line.
type stack []entry

// entry is one module, or one substack.
type entry struct {
	place   string            // FILE:LINE
	actions map[string]string // by the module's result, or by "default"
	module  string            // empty for a substack
	options []string
	inner   stack

	isMissing bool // the module isn't installed
}

// keywordControls has the meaning of each simple control, as pam.conf(5) states it.
var keywordControls = map[string]string{
	"required":   "success=ok new_authtok_reqd=ok ignore=ignore default=bad",
	"requisite":  "success=ok new_authtok_reqd=ok ignore=ignore default=die",
	"sufficient": "success=done new_authtok_reqd=done default=ignore",
	"optional":   "success=ok new_authtok_reqd=ok default=ignore",
}

// maxIncludeDepth is libpam's limit for substacks. It also ends a loop of includes.
const maxIncludeDepth = 16

var (
	wordPattern   = text.NewPattern(`\[[^\]]*\]|[^ \t]+`)
	actionPattern = text.NewPattern(`^[a-z_]+=(ignore|bad|die|ok|done|reset|[1-9][0-9]{0,3})$`)
	equalsPattern = text.NewPattern(`\s*=\s*`)
)

// readStack fails for a line that libpam can't use either.
func (m Machine) readStack(file string, depth int) (entries stack, _ error) {
	text, err := m.readFile(file)
	if err != nil {
		return nil, err
	}

	pending, firstNumber := "", 0
	for i, line := range strings.Split(text+"\n", "\n") {
		if pending == "" {
			firstNumber = i + 1
		}
		line, _, hasComment := strings.Cut(line, "#")
		line = strings.TrimRight(line, " \t")
		if continued, goesOn := strings.CutSuffix(line, `\`); goesOn && !hasComment {
			pending += continued + " "
			continue
		}

		place := fmt.Sprintf("%s:%d", file, firstNumber)
		more, err := m.parseLine(place, wordPattern.FindAllString(pending+line, -1), depth)
		if err != nil {
			return nil, err
		}
		entries, pending = append(entries, more...), ""
	}
	return entries, nil
}

// parseLine returns the entries of one line. It returns none for a line that isn't about auth.
func (m Machine) parseLine(place string, words []string, depth int) (stack, error) {
	if len(words) == 0 {
		return nil, nil
	}
	if strings.HasSuffix(words[len(words)-1], "\r") {
		return nil, fmt.Errorf("%s ends with a carriage return, which PAM doesn't understand: save it with Unix line endings", place)
	}
	if words[0] == "@include" && len(words) > 1 {
		return m.readIncluded(place, words[1], depth)
	}

	switch kind := strings.ToLower(strings.TrimPrefix(words[0], "-")); {
	case kind == "account", kind == "session", kind == "password":
		return nil, nil
	case kind != "auth" || len(words) < 3:
		return nil, fmt.Errorf("%s isn't a type, a control and a module, so PAM refuses everybody", place)
	}

	control := strings.ToLower(words[1])
	switch control {
	case "include":
		return m.readIncluded(place, words[2], depth)
	case "substack":
		inner, err := m.readIncluded(place, words[2], depth)
		return stack{{place: place, inner: inner}}, err
	}

	actions, isValid := parseControl(control)
	if !isValid {
		return nil, fmt.Errorf("%s has the unknown control %s, so PAM refuses everybody", place, words[1])
	}
	line := entry{place: place, actions: actions, module: words[2], isMissing: !m.isInstalled(words[2])}
	for _, option := range words[3:] {
		line.options = append(line.options, strings.Trim(option, "[]"))
	}
	return stack{line}, nil
}

func (m Machine) readIncluded(place, name string, depth int) (stack, error) {
	file := m.findServiceFile(name)
	switch {
	case file == "":
		return nil, fmt.Errorf("%s includes %q, which doesn't exist", place, name)
	case depth == maxIncludeDepth:
		return nil, fmt.Errorf("%s is more than %d includes deep", place, maxIncludeDepth)
	}
	return m.readStack(file, depth+1)
}

func parseControl(control string) (actions map[string]string, isValid bool) {
	if meaning, isKeyword := keywordControls[control]; isKeyword {
		control = meaning
	}

	actions = map[string]string{"default": "bad"}
	for pair := range strings.FieldsSeq(equalsPattern.ReplaceAllString(strings.Trim(control, "[]"), "=")) {
		if !actionPattern.MatchString(pair) {
			return nil, false
		}
		result, action, _ := strings.Cut(pair, "=")
		actions[result] = action
	}
	return actions, true
}

// listModuleLines returns the lines that have a module, also those in substacks.
func (s stack) listModuleLines() (lines []entry) {
	for _, line := range s {
		if line.module != "" {
			lines = append(lines, line)
		}
		lines = append(lines, line.inner.listModuleLines()...)
	}
	return lines
}

// listOwnLines returns the lines of our module.
func (s stack) listOwnLines() []entry {
	return slices.DeleteFunc(s.listModuleLines(), func(line entry) bool { return line.moduleName() != ownModule })
}

func (e entry) moduleName() string { return path.Base(e.module) }

// findOption returns the value of the last option NAME=VALUE, or else a fallback.
func (e entry) findOption(name, fallback string) string {
	for _, option := range e.options {
		if value, isNamed := strings.CutPrefix(option, name+"="); isNamed {
			fallback = value
		}
	}
	return fallback
}
