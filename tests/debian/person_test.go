//go:build debian

package debian

import (
	"os/exec"
	"regexp"
	"strings"

	"strongroom.internal/tests/rig"
)

// person works in terminals of one machine, as root or as a user without privileges.
type person struct {
	*machine
	user string
	// answers has what they type, by the beginning of the prompt.
	answers map[string]string
	// terminals has one for each command that they have typed.
	terminals []*rig.Terminal
}

// The prompts that a count treats apart.
const (
	aptPrompt    = "Do you want to continue?"
	repeatPrompt = "The same again"
	unlockPrompt = "Passphrase of /" // and the path of an operator's key
)

// eraseScreen ends the sequence with which a command erases the terminal.
const eraseScreen = "\x1b[3J"

var (
	promptEnd    = regexp.MustCompile(`(: |\? |\[Y/n\] )$`)
	confirmation = regexp.MustCompile(`^Type (\S+) to continue: $`)
)

// start types a command line in a new terminal.
func (p *person) start(line string) *rig.Terminal {
	p.t.Helper()
	var last string
	terminal := rig.StartInTerminal(p.t, exec.Command("nsenter", "--all", "--target", p.pid, "env", "-i", "TERM=dumb",
		"/usr/sbin/runuser", "--login", p.user, "--session-command", "set -o pipefail; "+line), func(prompt string) (string, bool) {
		if !promptEnd.MatchString(prompt) {
			return "", false
		}
		if _, visible, isErased := strings.Cut(prompt, eraseScreen); isErased {
			prompt = visible
		}
		if name := confirmation.FindStringSubmatch(prompt); name != nil {
			return name[1], true
		}
		for beginning, answer := range p.answers {
			if strings.HasPrefix(prompt, beginning) {
				last = answer
				return answer, true
			}
		}
		return last, strings.HasPrefix(prompt, repeatPrompt)
	})
	p.terminals = append(p.terminals, terminal)
	return terminal
}

// do types a command line that has to succeed, and returns what the terminal has shown.
func (p *person) do(line string) string {
	p.t.Helper()
	terminal := p.start(line)
	rig.Check(p.t, terminal.Wait())
	return terminal.Shown()
}

// paste puts codes in the place of the words that stand for them in the manual.
func paste(line string, codes map[string]string) string {
	words := strings.Fields(line)
	for i, word := range words {
		if code, isCode := codes[word]; isCode {
			words[i] = code
		}
	}
	return strings.Join(words, " ")
}
