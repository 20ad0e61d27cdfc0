package supervisor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/base/release"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/nodereport"
)

// screen is what the consoles show. It doesn't change once it is published.
type screen struct {
	version      string
	hasTrialKeys bool
	node         string
	interfaces   []networkInterface
	state        string
	isLocked     bool
	isMember     bool
	update       string
	pairing      pairingView
	problems     []string // of the machine
	faults       string   // those of the problems that the node reports too, one in each line
	troubles     []string // of the node
	settings     settings // for the questions
}

// The smallest console has 80 columns and 25 rows.
const (
	screenWidth     = 79
	labelWidth      = 12
	maxProblemLines = 10
)

func (s *screen) addProblem(err error) {
	if err != nil {
		s.problems = append(s.problems, err.Error())
	}
}

// addFault adds a problem that also goes to the cluster's status and the metrics, because nobody watches a console.
func (s *screen) addFault(err error) {
	if err != nil {
		s.addProblem(err)
		s.faults += strings.Join(strings.Fields(err.Error()), " ") + "\n"
	}
}

func (s *screen) showReport(r *nodereport.Report) {
	s.state = "ready; " + r.Role
	if !r.IsReady() {
		s.state = "not ready"
	}
	for _, check := range slices.Sorted(maps.Keys(r.Failing)) {
		s.troubles = append(s.troubles, check+": "+r.Failing[check])
	}
	s.troubles = append(s.troubles, r.Troubles...)
}

// summary is for the log, so it has no pairing code.
func (s *screen) summary() string {
	return fmt.Sprintf("state %q, update %q, problems %q", s.state, s.update, s.problems)
}

func (s *screen) text() string {
	title := "Strongroom " + release.Version + ", image " + s.version
	if s.hasTrialKeys {
		title += ", signed with TRIAL KEYS"
	}
	lines := append([]string{title, ""}, formatRow("Node", s.node)...)
	for _, port := range s.interfaces {
		addresses := "no link"
		if port.hasLink {
			addresses = cmp.Or(strings.Trim(fmt.Sprint(port.addresses), "[]"), "has a link")
		}
		lines = append(lines, formatRow("Network", fmt.Sprintf("%s (%s) %s", port.name, port.mac, addresses))...)
	}
	lines = slices.Concat(lines, formatRow("State", s.state), formatRow("Update", s.update), formatRow("Pairing", s.pairing.progress))
	if p := s.pairing; p.code != "" {
		lines = append(lines, formatRow("Keys", p.keys)...)
		lines = append(lines, "", "Give this pairing code to one operator before "+p.expires.UTC().Format("2 January, 15:04 UTC")+":", p.code)
	}
	var problems []string
	for _, problem := range slices.Concat(s.problems, []string{s.pairing.warning}, s.troubles) {
		problems = append(problems, formatRow("Attention", problem)...)
	}
	if len(problems) > maxProblemLines {
		problems = append(problems[:maxProblemLines], "For more, type log, or run `strongroom cluster status`.")
	}
	return term.Escape(strings.Join(slices.Concat(lines, []string{""}, problems), "\n")) + "\n"
}

// formatRow breaks a text into lines beside its label. An empty text has none.
func formatRow(label, text string) (lines []string) {
	for word := range strings.FieldsSeq(text) {
		if last := len(lines) - 1; last >= 0 && len(lines[last])+len(word) < screenWidth {
			lines[last] += " " + word
			continue
		}
		lines = append(lines, fmt.Sprintf("%-*s%s", labelWidth, label, word))
		label = ""
	}
	return lines
}
