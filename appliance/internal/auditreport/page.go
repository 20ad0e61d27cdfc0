package auditreport

import (
	"cmp"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"fmt"
	"html/template"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"strongroom.internal/cluster/audit"
)

// page gathers the answers, and writes them as one HTML file.
type page struct {
	Verdict *verdict
	Names   *people
	Chart   chart

	EarlierRestore string // the time of the last restore that was read before the period

	SignIns                  *signIns
	Keys                     *keys
	SystemKeys               *keyInventory
	Policy                   *policyChanges
	History                  *policyHistory
	Weakenings               *table
	Leavers                  *leavers
	Reads                    *reads
	WrongTokens              *table
	Resets, Seeds, Decisions *table
	Changes, Routine         *table // all events; they are apart so that sign-ins can't push a change off the page

	Suspensions        suspensions
	Revealed, Imported int64
	WithoutEntry       int64 // refusals whose reason is not recorded, from before feature level 7
	Unknown            int64 // entries with an operation of a later release

	out         io.Writer
	first, last int64 // times of entries
}

var (
	//go:embed page.html
	pageTemplate string
	//go:embed page.css
	pageStyle string
	//go:embed page.js
	pageScript string
)

func newPage(out io.Writer, names *people) *page {
	events := []string{"Kind", "What", "Person", "Result", "Client", "Details"}
	return &page{
		out: out, Names: names, SignIns: newSignIns(), Keys: newKeys(), Policy: newPolicyChanges(), Leavers: newLeavers(), Reads: newReads(),
		SystemKeys: newKeyInventory(), History: newPolicyHistory(),
		Resets: newEventTable(table{
			ID: "resets", Title: "Resets, removals and ways around a factor", room: roomForResets,
			Columns: []string{
				"Person", "What", "Asked for by", "Authority", "Ticket number", "Caller check", "Details",
			},
		}),
		Seeds: newEventTable(table{
			ID: "seeds", Title: "Seeds that were outside the security module", room: roomForSeeds,
			Columns: []string{"Person", "What", "Key", "Client", "Authority"},
		}),
		Decisions: newEventTable(table{
			ID: "decisions", Title: "Other changes of the system", room: roomForDecisions,
			Columns: []string{"What", "Details", "Proposed by", "Approved by", "Proposal"},
		}),
		Changes: newEventTable(table{ID: "changes", Title: "Administration, and changes of accounts", room: roomForChanges, Columns: events}),
		Routine: newEventTable(table{ID: "routine", Title: "Sign-ins, reads and the system's upkeep", room: roomForRoutine, Columns: events}),
	}
}

func (p *page) add(e *event, isSelected bool) error {
	if p.first == 0 {
		p.first = e.Time
		p.Leavers.addEarlier(p.Names, e.Time)
	}
	p.last = e.Time
	p.addToAnswers(e)
	if !isSelected {
		return nil
	}
	if e.kind == audit.KindSignIn {
		p.SignIns.add(e)
	}
	if e.Account != "" && e.Operation != audit.OpCountRefusals {
		p.WithoutEntry += int64(e.Coalesced)
	}
	list := p.Changes
	switch e.kind {
	case audit.KindSignIn, audit.KindSignInStep, audit.KindRead, audit.KindSystem:
		list = p.Routine
	}
	list.addEvent(e, func() []string {
		details := e.describeDetails()
		if e.approvers != "" && e.Operation != "approve-act" {
			details = strings.TrimPrefix(details+"; "+e.describeAuthority()+e.describeSupportCase(), "; ")
			if e.asker != "" {
				details += "; asked for by " + e.proposer
			}
		}
		return []string{string(e.kind), e.what, e.nameSubject(), e.result, e.client, details}
	})
	return nil
}

// addToAnswers serves the questions that no filter narrows.
func (p *page) addToAnswers(e *event) {
	p.Keys.add(e)
	p.SystemKeys.add(e)
	p.Reads.add(e)
	p.Suspensions.add(e)
	p.History.add(e, true)
	switch e.kind {
	case audit.KindSignIn:
		p.Leavers.addSignIn(e)
	case audit.KindAccount:
		p.Leavers.addChange(e)
	case audit.KindPolicy:
		p.Policy.add(e)
	case audit.KindUnknown:
		p.Unknown++
	}
	switch {
	case !e.hasSucceeded():
	case e.kind == audit.KindReset, e.proposal != "" && strings.HasPrefix(e.Operation, "resume-") && e.Account != "":
		p.Resets.addEvent(e, func() []string {
			return []string{
				e.nameSubject(), e.what, cmp.Or(e.proposer, e.client), e.describeAuthority(),
				cmp.Or(e.ticketNumber, notRecorded), cmp.Or(e.describeCallerCheck(), notRecorded), e.describeDetails(),
			}
		})
	case e.kind == audit.KindSeed:
		p.addSeed(e)
	case e.kind == audit.KindAdministration:
		p.Decisions.addEvent(e, func() []string {
			return []string{e.what, e.describeDetails(), cmp.Or(e.proposer, e.client), e.describeApprovers(), e.proposal}
		})
	}
}

func (p *page) addSeed(e *event) {
	what, count := "Revealed", &p.Revealed
	if e.Operation == "import-seed" {
		what, count = "Imported", &p.Imported
	}
	*count++
	p.Seeds.addEvent(e, func() []string {
		return []string{e.nameSubject(), what, e.Key, e.client, e.describeAuthority() + e.describeSupportCase()}
	})
}

// maxDetailOnPage is how many characters of a detail a list of events shows.
const maxDetailOnPage = 600

// describeDetails has all of an event that has no column of its own.
func (e *event) describeDetails() string {
	if e.Operation == audit.OpBeginEpoch { // its detail is a checkpoint
		return "The servers were restored from a backup. The log goes on in its part " + e.Subject + "."
	}

	var parts []string
	if strings.HasPrefix(e.Subject, "spiffe://") {
		parts = append(parts, describeClient(e.Subject))
	} else if e.Subject != "" {
		parts = append(parts, "about "+e.Subject)
	}
	if e.Key != "" {
		parts = append(parts, "key "+e.Key)
	}
	detail := e.namePseudonyms()
	if letters := []rune(detail); len(letters) > maxDetailOnPage {
		parts = append(parts, string(letters[:maxDetailOnPage])+"… (shortened here; see the spreadsheet)")
	} else if detail != "" {
		parts = append(parts, detail)
	}
	if e.Coalesced > 0 {
		parts = append(parts, fmt.Sprintf("%d earlier refusals have no entry of their own", e.Coalesced))
	}
	return strings.Join(parts, "; ")
}

func (p *page) finish(v *verdict) error {
	p.SignIns.finish()
	p.Keys.finish()
	p.WrongTokens = listWrongTokens(v.Tokens, p.Names)
	p.SystemKeys.finish(p.last)
	p.Policy.finish()
	p.History.finish()
	p.Weakenings = p.History.Weakenings.makeTable()
	p.Leavers.finish(p.Names, p.last)
	p.Verdict, p.Chart = v, newChart(p.SignIns.days, p.first, p.last)
	p.Chart.shadeGaps(v.Gaps)
	v.HasCutLists = slices.ContainsFunc([]*table{
		p.SignIns.Months, p.SignIns.Attempts, p.Resets, p.Keys.Table, p.SystemKeys.Table, p.Policy.Table, p.Decisions, p.Seeds,
		p.Leavers.Table, p.Leavers.Accepted, p.Leavers.Refused, p.Reads.Table, p.Changes, p.Routine, p.WrongTokens,
		p.Weakenings,
	}, func(t *table) bool { return t.LeftOut > 0 })

	// Browsers hash a script with line feeds, whatever a checkout has made of them.
	script, style := strings.ReplaceAll(pageScript, "\r", ""), strings.ReplaceAll(pageStyle, "\r", "")
	html, err := template.New("page").Funcs(template.FuncMap{
		"script": func() template.JS { return template.JS(script) },
		"style":  func() template.CSS { return template.CSS(style) },
		"contentPolicy": func() string {
			return fmt.Sprintf("default-src 'none'; form-action 'none'; script-src %s; style-src %s", hashSource(script), hashSource(style))
		},
		"time": formatTime, "reformatTime": reformatTime, "join": strings.Join, "base": filepath.Base, "client": describeClient,
		"lastIndex": func(first, count int64) int64 { return first + count - 1 },
	}).Parse(pageTemplate)
	if err != nil {
		return err
	}
	return html.Execute(p.out, p)
}

// hashSource is how a content security policy allows one inline script or style.
func hashSource(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}
