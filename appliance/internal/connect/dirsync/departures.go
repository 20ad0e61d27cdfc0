package dirsync

import (
	"context"
	"fmt"
	"slices"

	"strongroom.internal/appliance/internal/people/directory"
)

// MassDepartureError says that a run hasn't offboarded the people who have vanished, because they are too many.
type MassDepartureError struct{ Vanished, Open int }

func (e MassDepartureError) Error() string {
	return fmt.Sprintf("%d of %d people have vanished from the group, so they aren't suspended, and new users who "+
		"seem to replace them have to wait. `strongroom connect directory run --dry-run` lists them. "+
		"If they have left, run `strongroom connect directory run --allow-departures %[1]d`", e.Vanished, e.Open)
}

// IsMassDeparture reports whether more than ten people, and more than a tenth of all, have vanished. A changed group or
// a changed right of bind_dn is the more likely cause. People whose entries say that they have left don't count.
func (p *Plan) IsMassDeparture() bool { return p.isMassChange(p.Vanished) }

// findVanishedLeavers looks the vanished people up outside the group. Offboarding scripts often both disable a user and
// remove them from their groups, and such a user must not be held.
func (s *Synchroniser) findVanishedLeavers(ctx context.Context, plan *Plan) error {
	progress := s.newProgress("looking up users who have vanished", plan.Vanished)
	for i := range plan.Steps {
		step := &plan.Steps[i]
		if !step.HasVanished || !slices.Contains(step.Changes, Suspend) {
			continue
		}

		_, err := s.Directory.Recheck(ctx, step.Owner.ID, directory.WithoutGroups)
		switch refusal := directory.RefusalOf(err); {
		case refusal.MeansDisabled():
			step.Reason, step.HasVanished = string(refusal), false
			plan.Vanished--
		case err != nil && refusal == "":
			return err
		}
		progress.advance()
	}
	return nil
}

func (p *Plan) isMassChange(accounts int) bool { return accounts > 10 && accounts*10 > p.Open }

// holdDepartures removes the steps and emails that must wait until a mass departure is confirmed.
//
// Besides the offboarding of those who have vanished, these are the arrivals that may have the same cause. A mass arrival suggests the wrong
// group. A new user with a leaver's login suggests a directory that was rebuilt with new ids.
func (p *Plan) holdDepartures() {
	isLeaving, arrivals := map[string]bool{}, 0
	for _, step := range p.Steps {
		if step.HasVanished && slices.Contains(step.Changes, Suspend) {
			isLeaving[directory.FoldName(step.Account)], isLeaving[directory.FoldName(step.Owner.Login)] = true, true
		} else if step.isArrival() {
			arrivals++
		}
	}

	isHeld := map[string]bool{}
	for _, step := range p.Steps {
		mayReplaceLeaver := p.isMassChange(arrivals) || isLeaving[directory.FoldName(step.Owner.Login)]
		isHeld[step.Account] = step.HasVanished || (step.isArrival() && mayReplaceLeaver)
	}

	p.Steps = slices.DeleteFunc(p.Steps, func(step Step) bool { return isHeld[step.Account] })
	p.Letters = slices.DeleteFunc(p.Letters, func(letter Letter) bool { return isHeld[letter.Account] })
}

func (s Step) isArrival() bool {
	return slices.Contains(s.Changes, Create) || slices.Contains(s.Changes, Resume)
}
