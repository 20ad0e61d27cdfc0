package auditreport

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"os"
	"slices"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/export"
)

// Bounds of a names file.
const (
	maxNames     = 5_000_000
	maxNamesLine = 1 << 20
	maxNameBytes = 512 // an account's name, its login and its tenant together; more than a cluster stores
)

// namesReader checks a names file line by line. audit.NamesPage has the format.
type namesReader struct {
	prove  receiptVerifier
	people *people
	page   audit.NamesPage
	hash   hash.Hash // of the page so far; nil between pages
	isDone bool      // the last page is proved
}

// receiptVerifier returns the entry that a receipt proves.
type receiptVerifier func(receipt []byte) (*audit.Entry, error)

// VerifyNames checks that a names file is whole, and that a majority of a policy's nodes has signed for each page.
func VerifyNames(ctx context.Context, path string, policy *audit.Policy) error {
	prove := func(receipt []byte) (*audit.Entry, error) {
		proved, err := audit.VerifyReceipt(policy.WithMajorityAsQuorum(), receipt)
		if err != nil {
			return nil, err
		}
		return proved.Entry, nil
	}

	quiet := &Command{Say: func(string, ...any) {}}
	_, err := quiet.readNamesFile(ctx, prove, path)
	return err
}

// readNamesFile accepts what an editor or a mail program does to text: another encoding of Unicode, other line ends, and empty lines.
func (c *Command) readNamesFile(ctx context.Context, prove receiptVerifier, path string) (*people, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("reading the names: %w", err)
	}
	defer file.Close()
	r := &namesReader{prove: prove, people: &people{byPseudonym: map[pseudonym]*person{}}}
	lines := bufio.NewScanner(transform.NewReader(file, unicode.BOMOverride(transform.Nop)))
	lines.Buffer(nil, maxNamesLine)
	for number := 1; lines.Scan() && ctx.Err() == nil; number++ {
		line := bytes.TrimSpace(lines.Bytes())
		switch {
		case len(line) == 0:
			continue
		case number == 1 && line[0] != '{':
			return nil, fmt.Errorf("%s is not a names file: unpack it if it is packed; "+
				"`strongroom audit export --names` makes one", path)
		case len(r.people.byPseudonym) > maxNames:
			return nil, fmt.Errorf("%s has more than %d names: ask for those of fewer tenants", path, maxNames)
		case number%250_000 == 0:
			c.Say("%d names", len(r.people.byPseudonym))
		}
		if err := r.readLine(line); errors.Is(err, export.ErrLostReceipt) {
			return nil, err
		} else if err != nil {
			return nil, refuseNames(path, fmt.Sprintf("line %d: %v", number, err))
		}
	}
	if err := errors.Join(lines.Err(), ctx.Err()); err != nil {
		return nil, fmt.Errorf("reading the names in %s: %w", path, err)
	}
	if !r.isDone {
		return nil, refuseNames(path, "the file is cut short")
	}
	return r.people, nil
}

func refuseNames(path, why string) error {
	return &export.Fault{Path: path, Entry: -1, Position: -1, Why: "the names are refused: " + why}
}

func (r *namesReader) readLine(line []byte) (err error) {
	switch {
	case r.isDone:
		return errors.New("the names file has extra text after its last page")
	case r.hash == nil:
		r.hash, err = sha256.New(), r.beginPage(line)
	case bytes.HasPrefix(line, []byte(`{"proof":`)):
		return r.provePage(line)
	default:
		var name audit.Name
		isName := json.Unmarshal(line, &name) == nil
		if len(name.Account)+len(name.Login)+len(name.Tenant) > maxNameBytes {
			return fmt.Errorf("its name has more than %d bytes, so no cluster has written it", maxNameBytes)
		}
		if !isName || !r.people.add(name) {
			return errors.New("this line is not a valid record of a name and its pseudonym")
		}
	}
	r.hash.Write(line)
	r.hash.Write([]byte{'\n'})
	return err
}

func (r *namesReader) beginPage(line []byte) error {
	var page audit.NamesPage
	if json.Unmarshal(line, &page) != nil {
		return errors.New("this line should begin a page of names, but is malformed")
	}
	if page.After != r.page.Next || page.After != "" && !slices.Equal(page.Tenants, r.page.Tenants) {
		return errors.New("a page is missing before this line, so the names file is incomplete")
	}
	r.page, r.people.Tenants = page, page.Tenants
	return nil
}

func (r *namesReader) provePage(line []byte) error {
	var end audit.NamesProof
	if json.Unmarshal(line, &end) != nil {
		return errors.New("this line should hold the proof for a page of names, but is malformed")
	}
	e, err := r.prove([]byte(end.Proof))
	if err != nil {
		return err
	}
	if e.Operation != audit.OpReadLog || e.FindDetail(audit.DetailNamesHash) != hex.EncodeToString(r.hash.Sum(nil)) {
		return fmt.Errorf("the lines before it were changed: they are not those that entry %d of the log records", e.Index)
	}
	if r.page.After == "" {
		r.people.Record = e
	}
	r.hash, r.isDone = nil, r.page.Next == ""
	return nil
}
