package invitation

import (
	"bytes"
	"errors"
	"fmt"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/base/spreadsheet"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/cluster/text"
)

var (
	// linkInText finds a link in a table, in JSON or in a mail. The account and the token are escaped as in a query.
	linkInText = text.NewPattern(`/invitation#account=[\w.~%+-]+&token=[\w~%+-]+`)
	bareToken  = text.NewPattern(`^[\w-]{16,64}$`)
)

// ReadTokens reads invitations as the commands and the help desk give them out: any text with links, such as the file of --out; the CSV or JSON
// of a command without a portal; or one token alone. It returns the tokens by account, and a token that is alone under the empty name.
// Of an account's invitations, the last one counts.
func ReadTokens(path string) (map[string]wire.Secret, error) {
	content, err := textfile.Read(path, maxLinkFile)
	if err != nil {
		return nil, textfile.HideSecretAsPath(err)
	}
	defer clear(content)
	tokens, err := parseTokens(bytes.TrimSpace(content))
	if err != nil {
		err = errors.Join(err, text.CheckUTF8(content))
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return tokens, nil
}

func parseTokens(content []byte) (map[string]wire.Secret, error) {
	if bareToken.Match(content) {
		return map[string]wire.Secret{"": wire.NewSecret(string(content))}, nil
	}
	for _, parse := range []func([]byte) []printedToken{findLinks, parsePrintedJSON, parsePrintedTable} {
		tokens := map[string]wire.Secret{}
		for _, p := range parse(content) {
			if p.Account != "" && !p.Invitation.IsZero() {
				tokens[p.Account] = p.Invitation
			}
		}
		if len(tokens) > 0 {
			return tokens, nil
		}
	}
	return nil, errors.New("it has no invitation: the file must hold invitation links, one token alone, " +
		"or what `account invite` or `account reset` has written")
}

func findLinks(content []byte) (found []printedToken) {
	for _, match := range linkInText.FindAll(content, -1) {
		if link, isWhole := letters.ParseLink(string(match)); isWhole {
			found = append(found, printedToken{Account: link.Account, Invitation: link.Token})
		}
	}
	return found
}

func parsePrintedJSON(content []byte) (found []printedToken) {
	if wire.Unmarshal(content, &found) != nil {
		return nil
	}
	return found
}

func parsePrintedTable(content []byte) (found []printedToken) {
	needed := [][]string{{"account"}, {"invitation"}}
	table, err := tabular.NewTable(content, tabular.Header{Columns: needed, Needs: needed})
	if err != nil {
		return nil
	}
	for row, err := range table.Rows() {
		if err != nil || row.Err != nil {
			return nil
		}
		account := spreadsheet.UnescapeCell(row.Get("account"))
		found = append(found, printedToken{Account: account, Invitation: wire.NewSecret(row.Get("invitation"))})
	}
	return found
}
