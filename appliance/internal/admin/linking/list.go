// Package linking has officers give accounts their people's ids, from a list of any length and with one proposal.
package linking

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/base/spreadsheet"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

// Columns are those of a list. Only the first two are needed, and the login is only for people.
var Columns = []string{"account", "person", "replaces", "login", "note"}

// retireWord, in the column person, links an account to nobody, so that the next directory sync suspends it.
const retireWord = "retire"

// maxListFile is enough for a million accounts.
const maxListFile = 256 << 20

// List is the links of a file.
type List struct {
	// Links that replace an id come first. So they free it for a later one, and signers see them in the proposal's text.
	Links     []machine.Link
	Replacing int // how many do
	Noted     int // rows that are left out because they have a note
}

// ReadList reads a table, also as a spreadsheet has saved it. It refuses the whole file for one bad row, so that nobody signs for a part.
func ReadList(path string) (*List, error) {
	content, err := textfile.Read(path, maxListFile)
	if err != nil {
		return nil, err
	}
	list, err := parseList(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return list, nil
}

func parseList(content []byte) (*List, error) {
	each := slices.Collect(slices.Chunk(Columns, 1))
	table, err := tabular.NewTable(content, tabular.Header{Columns: each, Needs: each[:2]})
	if err != nil {
		return nil, fmt.Errorf("%w; `strongroom connect directory list` writes such a file", err)
	}
	table.SkipColumn("login") // it is only for people who check the file

	list := &List{}
	var additions []machine.Link
	lineOfAccount, lineOfPerson := map[string]int{}, map[string]int{}
	for row, err := range table.Rows() {
		if err != nil {
			return nil, err
		}
		if row.Err == nil && row.Get("note") != "" {
			list.Noted++
			continue
		}
		link, err := parseLink(row)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", row.Line, err)
		}
		if other := cmp.Or(lineOfAccount[link.Account], lineOfPerson[link.Person]); other != 0 {
			return nil, fmt.Errorf("lines %d and %d have the same account or the same person: remove one", other, row.Line)
		}
		lineOfAccount[link.Account], lineOfPerson[link.Person] = row.Line, row.Line
		if link.Replaces == "" {
			additions = append(additions, link)
		} else {
			list.Links = append(list.Links, link)
		}
	}
	list.Replacing, list.Links = len(list.Links), append(list.Links, additions...)
	return list, nil
}

func parseLink(row tabular.Row) (machine.Link, error) {
	link := machine.Link{
		Account: spreadsheet.UnescapeCell(row.Get("account")),
		Person:  strings.ToLower(row.Get("person")), Replaces: strings.ToLower(row.Get("replaces")),
	}
	if link.Person == retireWord {
		link.Person = deriveRetiredID(link.Account)
	}

	switch {
	case row.Err != nil:
		return link, row.Err
	case !wire.IsAccountName(link.Account):
		return link, fmt.Errorf("the account must have 1 to %d bytes of text, not %+.200q", wire.MaxAccountName, link.Account)
	case !account.IsPersonID(link.Person), link.Replaces != "" && !account.IsPersonID(link.Replaces):
		return link, fmt.Errorf("person and replaces must be ids: up to %d letters, digits, dots, hyphens and underscores", account.MaxPersonID)
	}
	return link, nil
}

// deriveRetiredID returns an id that no directory has. It differs between accounts, and is the same for each signer.
func deriveRetiredID(name string) string {
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("retired-%x", sum[:16])
}
