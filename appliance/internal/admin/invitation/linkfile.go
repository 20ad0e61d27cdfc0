package invitation

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/appliance/internal/base/spreadsheet"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/cluster/durable"
)

// linkFile is the file of --out: a table for a mail merge, and the memory of the next run. A run appends each change, and ends by
// writing one row for each account. So after a crash, an account's last row counts.
type linkFile struct {
	path      string
	parseLink linkParser
	log       *os.File // locked; nil in a dry run
	// former is the file that was there before. It stays locked, because another command may have opened it just then.
	former *os.File

	mu   sync.Mutex // guards rows and writes to log
	rows map[string]printedLink
}

// linkParser reads one kind of link. A file has only one kind, so that no row takes the place of a token.
type linkParser func(text string) (_ letters.Link, ok bool)

func (d *Delivery) chooseLinkParser() linkParser {
	if d.Exposed {
		return parseReplacementLink
	}
	return letters.ParseLink
}

// replacementMarker puts the exact account into a link to the portal's first page, which ignores it.
const replacementMarker = "/#for="

func formatReplacementLink(portalURL, account string) string {
	return strings.TrimSuffix(portalURL, "/") + replacementMarker + url.QueryEscape(account)
}

func parseReplacementLink(text string) (letters.Link, bool) {
	_, escaped, _ := strings.Cut(text, replacementMarker)
	account, err := url.QueryUnescape(escaped)
	return letters.Link{Account: account}, err == nil && account != ""
}

// maxLinkFile is enough for a million accounts.
const maxLinkFile = 512 << 20

var linkColumns = []string{"account", "address", "link", "expires_at", "mailed_at"}

func linkTableRows(list []printedLink) [][]string {
	rows := [][]string{linkColumns}
	for _, l := range list {
		rows = append(rows, []string{l.Account, l.Address, l.Link.Reveal(), term.FormatTime(l.ExpiresAt), term.FormatTime(l.MailedAt)})
	}
	return rows
}

func encodeCSV(rows ...[]string) []byte {
	var b bytes.Buffer
	_ = (&term.Terminal{Out: &b}).WriteCSV(rows...) // a buffer takes all
	return b.Bytes()
}

// openLinkFile changes no file that it can't read in full.
func openLinkFile(path string, parseLink linkParser, dryRun bool) (_ *linkFile, err error) {
	f := &linkFile{path: path, parseLink: parseLink, rows: map[string]printedLink{}}
	if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("--out: %s is not a regular file; without --out, the links are printed", path)
	} else if errors.Is(err, fs.ErrNotExist) && dryRun {
		return f, nil
	}
	if dryRun {
		return f, f.read()
	}
	if f.former, err = lockLinkFile(path); err != nil {
		return nil, err
	}
	if err = f.read(); err == nil {
		err = f.rewrite() // rows can be appended only to our own form
	}
	if err == nil {
		f.log, err = lockLinkFile(path)
	}
	if err != nil {
		return nil, errors.Join(err, f.former.Close())
	}
	return f, nil
}

func lockLinkFile(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, fmt.Errorf("--out: %w", err)
	}
	if errors.Is(platform.TryLock(f), platform.ErrLocked) {
		return nil, errors.Join(fmt.Errorf("another command is writing %s; wait until it has finished", path), f.Close())
	}
	return f, nil
}

// read also accepts the file as a spreadsheet has saved it. It refuses what rewrite would lose, such as another column.
func (f *linkFile) read() error {
	content, err := textfile.Read(f.path, maxLinkFile)
	if err != nil || len(content) == 0 {
		return err
	}
	each := slices.Collect(slices.Chunk(linkColumns, 1))
	table, err := tabular.NewTable(content, tabular.Header{Columns: each, Needs: each})
	if err != nil {
		return fmt.Errorf("--out: %s isn't as this command wrote it: %w; name another file", f.path, err)
	}
	unended := bytes.Count(content, []byte("\n")) + 1
	for row, err := range table.Rows() {
		if err != nil {
			return fmt.Errorf("--out: %s: %w", f.path, err)
		}
		l, err := f.parseRow(row)
		if row.Err != nil && row.Line == unended && len(row.Cells) < len(linkColumns) { // a full disk can cut the last row short
			if err != nil || l.ExpiresAt.IsZero() {
				continue
			}
		} else if err = cmp.Or(row.Err, err); err != nil {
			return fmt.Errorf("--out: line %d of %s: %w; mend or remove that row, or name another file", row.Line, f.path, err)
		}
		f.rows[l.Account] = l
	}
	if len(table.Notes) > 0 {
		return fmt.Errorf("--out: writing %s again would lose what was added (%s); save a copy of the file, "+
			"and remove the additions from the original",
			f.path, strings.Join(table.Notes, "; "))
	}
	return nil
}

func (f *linkFile) parseRow(row tabular.Row) (printedLink, error) {
	link, ok := f.parseLink(row.Get("link")) // the column account can have an apostrophe too many
	if !ok {
		return printedLink{}, errors.New("its link is damaged, or is for another kind of invitation")
	}
	address := spreadsheet.UnescapeCell(row.Get("address"))
	l := printedLink{Account: link.Account, Address: address, Link: wire.NewSecret(row.Get("link"))}
	for column, at := range map[string]*time.Time{"expires_at": &l.ExpiresAt, "mailed_at": &l.MailedAt} {
		if cell := row.Get(column); cell != "" && at.UnmarshalText([]byte(cell)) != nil {
			return l, errors.New("a time isn't like 2026-07-01T08:00:00Z")
		}
	}
	return l, nil
}

// letterFor returns the zero value for an account without a row.
func (f *linkFile) letterFor(account string) letter {
	f.mu.Lock()
	defer f.mu.Unlock()
	row := f.rows[account]
	link, _ := letters.ParseLink(row.Link.Reveal())
	return letter{printedToken: printedToken{row.Account, link.Token, row.ExpiresAt}, recipient: recipient{address: row.Address}, mailedAt: row.MailedAt}
}

func (f *linkFile) appendRow(l printedLink) error {
	f.mu.Lock()
	f.rows[l.Account] = l
	_, err := f.log.Write(encodeCSV(linkTableRows([]printedLink{l})[1]))
	f.mu.Unlock()
	if err == nil && !l.MailedAt.IsZero() { // a link that is lost before its mail is made again, and nobody notices
		err = f.log.Sync()
	}
	return err
}

func (f *linkFile) close() error {
	if f.log == nil {
		return nil
	}
	return errors.Join(f.rewrite(), f.log.Close(), f.former.Close())
}

func (f *linkFile) rewrite() error {
	list := slices.SortedFunc(maps.Values(f.rows), func(a, b printedLink) int { return strings.Compare(a.Account, b.Account) })
	return durable.WriteFile(f.path, encodeCSV(linkTableRows(list)...), 0o600)
}
