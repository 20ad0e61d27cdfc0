package helpdesk

import (
	"context"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/cluster/audit"
)

// searchResults is the page of a search.
type searchResults struct {
	Text      string
	Rows      []searchRow
	HasMore   bool
	Proposals []proposalRow // whose ticket number is the text
}

type searchRow struct {
	Path, Name, Login, Address string
	HasLeft                    bool
}

// showSearch goes straight to the person if it finds only one, and there can be no other.
func (d *Desk) showSearch(v visit) error {
	text := strings.TrimSpace(v.r.URL.Query().Get("q"))
	if text == "" || len(text) > directory.MaxSearchText || !wire.IsAccountName(strings.ReplaceAll(text, ".", "-")) {
		problem := badRequest("Type a login, a name, an address or a ticket number: one line of up to 128 bytes.")
		return d.renderPage(v, view{Page: "search", Title: "Find a person", Problem: problem, Data: searchResults{}})
	}
	found := searchResults{Text: text}
	if err := d.searchDirectory(v.context(), &found); err != nil {
		return err
	}
	if err := d.searchAccounts(v.context(), &found); err != nil {
		return err
	}
	if err := d.searchTickets(v, &found); err != nil {
		return err
	}

	if found.isUnambiguous() {
		v.redirect(found.Rows[0].Path)
		return nil
	}
	return d.renderPage(v, view{Page: "search", Title: "Find a person", Data: found})
}

func (r searchResults) isUnambiguous() bool {
	if len(r.Rows) != 1 || len(r.Proposals) > 0 {
		return false
	}
	return !r.HasMore || strings.EqualFold(r.Rows[0].Login, r.Text)
}

// searchTickets adds the proposals with this ticket number.
func (d *Desk) searchTickets(v visit, found *searchResults) error {
	number := strings.TrimPrefix(strings.ToUpper(found.Text), "#")
	if audit.CheckTicketNumber(number) != nil {
		return nil
	}

	all, err := d.listProposals(v.context())
	isOther := func(p wire.Proposal) bool { return strings.TrimPrefix(p.SupportCase.TicketNumber, "#") != number }
	found.Proposals = d.describeProposals(v, slices.DeleteFunc(all, isOther))
	return err
}

func (d *Desk) searchDirectory(ctx context.Context, found *searchResults) error {
	if d.Directory == nil {
		return nil
	}
	matches, err := d.Directory.SearchPeople(ctx, found.Text, d.StripDomains...)
	for _, p := range matches.People {
		found.Rows = append(found.Rows, searchRow{Path: pathOfLogin(p.Login), Name: p.DisplayName, Login: p.Login, Address: p.Address, HasLeft: p.HasLeft()})
	}
	found.HasMore = matches.HasMore
	return err
}

// searchAccounts adds the account with exactly this name, which may be that of somebody whom the directory has lost. If the directory
// has found nobody, it also adds those whose names start with the text.
func (d *Desk) searchAccounts(ctx context.Context, found *searchResults) error {
	wantsStarts := len(found.Rows) == 0
	add := func(account string, person *wire.Person) {
		login := directory.LoginOf(&wire.Account{Account: account, Person: person})
		isListed := slices.ContainsFunc(found.Rows, func(row searchRow) bool {
			return row.Path == pathOfAccount(account) || strings.EqualFold(row.Path, pathOfLogin(login))
		})
		if !isListed {
			found.Rows = append(found.Rows, searchRow{Path: pathOfAccount(account), Name: login, Login: login})
		}
	}
	for _, start := range slices.Compact([]string{found.Text, strings.ToLower(found.Text)}) {
		if !wire.IsAccountName(start) {
			continue
		}
		if a, err := d.Keys.Verifier.GetAccount(ctx, start); err == nil {
			add(a.Account, a.Person)
		} else if !slices.Contains([]string{"not-found", "invalid"}, wire.ProblemName(err)) {
			return err
		}
		if !wantsStarts {
			continue
		}
		page, err := d.Keys.Helpdesk.ListAccounts(ctx, wire.AccountQuery{After: start, Limit: directory.MaxSearchResults})
		if err != nil {
			return err
		}
		for _, row := range page.Accounts {
			if strings.HasPrefix(row.Account, start) {
				add(row.Account, row.Person)
			}
		}
		found.HasMore = found.HasMore || strings.HasPrefix(page.Next, start)
	}
	return nil
}
