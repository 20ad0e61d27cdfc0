package dirsync

import (
	"fmt"
	"slices"

	"strongroom.internal/appliance/internal/people/directory"
)

// MassDepartureError says that a run has offboarded nobody, because too many people seem to have left.
type MassDepartureError struct{ Departures, Open int }

func (e MassDepartureError) Error() string {
	return fmt.Sprintf("%d of %d people seem to have left, so nobody is suspended, and new users who seem to replace "+
		"them have to wait. `strongroom connect directory run --dry-run` lists them. "+
		"If they have left, run `strongroom connect directory run --allow-departures %[1]d`", e.Departures, e.Open)
}

// IsMassDeparture reports whether more than ten people, and more than a tenth of all, seem to have left. A changed
// group or a changed right of bind_dn is the more likely cause.
func (p *Plan) IsMassDeparture() bool { return p.isMassChange(p.Departures) }

func (p *Plan) isMassChange(accounts int) bool { return accounts > 10 && accounts*10 > p.Open }

// holdDepartures removes the steps and emails that must wait until a mass departure is confirmed.
//
// Besides all offboarding, these are the arrivals that may have the same cause. A mass arrival suggests the wrong
// group. A new user with a leaver's login suggests a directory that was rebuilt with new ids.
func (p *Plan) holdDepartures() {
	isLeaving, arrivals := map[string]bool{}, 0
	for _, step := range p.Steps {
		if slices.Contains(step.Changes, Suspend) {
			isLeaving[directory.FoldName(step.Account)], isLeaving[directory.FoldName(step.Owner.Login)] = true, true
		} else if step.isArrival() {
			arrivals++
		}
	}

	isHeld := map[string]bool{}
	for _, step := range p.Steps {
		mayReplaceLeaver := p.isMassChange(arrivals) || isLeaving[directory.FoldName(step.Owner.Login)]
		isHeld[step.Account] = step.Reason != "" || step.isArrival() && mayReplaceLeaver
	}

	p.Steps = slices.DeleteFunc(p.Steps, func(step Step) bool { return isHeld[step.Account] })
	p.Letters = slices.DeleteFunc(p.Letters, func(letter Letter) bool { return isHeld[letter.Account] })
}

func (s Step) isArrival() bool {
	return slices.Contains(s.Changes, Create) || slices.Contains(s.Changes, Resume)
}
